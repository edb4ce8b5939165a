package operate

import (
	"fmt"

	"github.com/leasehold/leasehold/cmd/internal/admin"
)

// quotaNearlyUsed is the part of a quota from which status warns, as the alert LeaseholdQuotaNearlyUsed does.
const quotaNearlyUsed = 0.8

// fullest returns the node that uses the largest part of its quota, and that part. It returns nil if no node reports a quota.
func fullest(nodes []admin.Node) (node *admin.Node, used float64) {
	for i, n := range nodes {
		if n.Usage.Quota <= 0 {
			continue
		}
		if part := float64(n.Usage.Bytes) / float64(n.Usage.Quota); node == nil || part > used {
			node, used = &nodes[i], part
		}
	}
	return node, used
}

// usageLine says how much of the quota is used, and by which namespace if one has a tenth of that. Without a quota it is empty.
func usageLine(nodes []admin.Node) string {
	n, _ := fullest(nodes)
	if n == nil {
		return ""
	}
	line := fmt.Sprintf("stored: %s of %s", mebibytes(n.Usage.Bytes), mebibytes(n.Usage.Quota))
	switch {
	case 10*n.Usage.LargestBytes < n.Usage.Bytes: // after a leak over many namespaces, the largest is a bystander
	case n.Usage.LargestNamespace != "":
		line += fmt.Sprintf("; largest namespace: %q, %s", n.Usage.LargestNamespace, mebibytes(n.Usage.LargestBytes))
	case n.Usage.LargestBytes >= 1<<20:
		line += "; Namespace objects use " + mebibytes(n.Usage.LargestBytes)
	}
	return line
}

func quotaCautions(nodes []admin.Node) []caution {
	n, used := fullest(nodes)
	if used < quotaNearlyUsed {
		return nil
	}
	return []caution{{fmt.Sprintf("%.0f%% of the storage quota of %s is used", 100*used, n.ID),
		n.ID + " may reject writes that create or enlarge objects once its storage quota is full. Delete objects, or raise --quota-bytes and add memory and disk space"}}
}

func mebibytes(bytes int64) string { return fmt.Sprintf("%.1f MiB", float64(bytes)/(1<<20)) }
