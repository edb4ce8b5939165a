// Package pemfile reads certificates and keys from PEM files.
//
// No block of a file is skipped: a file with an invalid block is rejected, with the line and the cause. encoding/pem
// and crypto/x509 skip such blocks, so a bundle could silently lose a CA. The package opens no files, and its errors
// do not name any.
package pemfile
