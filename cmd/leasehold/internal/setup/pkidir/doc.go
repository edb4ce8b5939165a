// Package pkidir manages the directory of leasehold init: the list of nodes, their settings and certificates, and the bundles that are built
// from them. Dir is the opened directory, and each command has a type or a function that works on it. A command collects its files, which
// Dir.Update writes together. No command saves its remaining steps: Delivery derives them from the directory, the hosts and the members.
// Nothing here parses flags, and package deliver runs ssh.
package pkidir
