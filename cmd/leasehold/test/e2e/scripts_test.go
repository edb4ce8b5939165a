package e2e

import "testing"

// TestClientsOfABusyNode runs scripts against nodes that answer a single request at a time.
func TestClientsOfABusyNode(t *testing.T) {
	t.Parallel()
	c := startCluster(t, "--max-in-flight", "1")
	t.Run("python", func(t *testing.T) { pythonScript(t, "main.py").check(t, c, 2, "busy") })
	for client := range javaScripts {
		t.Run(client, func(t *testing.T) { javaScript(t, client).check(t, c, 1, "busy") })
	}
}

// TestClientsOfLenientNodes runs scripts that send times with the number of digits that is usual in their languages.
func TestClientsOfLenientNodes(t *testing.T) {
	t.Parallel()
	c := startCluster(t, "--lenient-microtime")
	t.Run("python", func(t *testing.T) { pythonScript(t, "main.py").check(t, c, 5, "lenient") })
	for client := range javaScripts {
		t.Run(client, func(t *testing.T) { javaScript(t, client).check(t, c, 5, "lenient") })
	}
}
