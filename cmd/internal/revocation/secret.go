package revocation

// SecretKey is the key of a list in a Kubernetes Secret.
const SecretKey = "revoked.txt"
