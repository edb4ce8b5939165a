// Package ca creates and opens CAs, and issues and describes the certificates of nodes and users. It keeps the CA of servers and clients
// separate from that of the peers, and issues nothing that a CA's constraints would make clients reject. It knows no list of nodes.
package ca
