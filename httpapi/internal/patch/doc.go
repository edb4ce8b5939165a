// Package patch applies JSON patches, merge patches and strategic merge patches to an object. It rejects the same patches as
// kube-apiserver 1.37, with the same errors. Its functions change no arguments. The package does not validate the result (the
// packages of the kinds do) and does not maintain managedFields. Server-side apply is in httpapi/internal/fieldmanager.
package patch
