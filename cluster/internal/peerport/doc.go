// Package peerport is the one TLS port on which nodes talk with each other: for Raft, for calls between members, and for
// nodes that want to join. Each side proves by a certificate of the peers' authority which node it is. The protocol that the
// two sides agree on in the handshake (ALPN) tells what a connection is for.
//
// A connection reaches the rest of the program only after its other end has proved its ID. Silent or invalid connections
// cannot keep members out. A connection whose other machine answers nothing is closed. So is one for Raft or calls whose certificate
// is revoked or whose CA is removed. Connections for joins are short, and their consumer must check for revocation.
//
// A port runs one goroutine that accepts, one that rechecks certificates, one for each handshake, and one that watches each open
// connection. Close waits for all of them.
package peerport
