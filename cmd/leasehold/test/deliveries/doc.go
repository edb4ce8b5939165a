// Package deliveries tests the commands that manage a pki directory against a model. It has tests only.
//
// A sequence is a series of random steps that an operator of two clusters could take: changes of the members and their
// undos, new and changed kubeconfigs, revocations, renewals and deliveries. Meanwhile hosts fail, deliveries are
// interrupted, files are moved to their clients, and a colleague works with an outdated copy of the directory. The
// commands and the nodes are real processes. The model shares no code with them, and predicts these properties:
//
//   - After a delivery that exits with 0, the members, the revoked nodes, and the access of every certificate on every
//     member are those of the model.
//   - No delivery costs the quorum, removes a wanted member, or restores access that was withdrawn.
//   - A delivery succeeds if all hosts are up and the clients have their files.
//   - A delivery from an outdated directory fails, and no command there reissues a withdrawn certificate.
//   - A client's copy of its file always names a member, and the file keeps its cluster and namespace.
//   - A command changes nothing in the other cluster, and nothing at all if it is refused.
//
// The seed determines the steps and the points of interruption. It does not determine which node leads, so the state
// after an interrupted delivery, and the steps that depend on it, can differ between runs.
//
// Start with sequence_linux_test.go, which lists the steps, and model_linux_test.go.
package deliveries
