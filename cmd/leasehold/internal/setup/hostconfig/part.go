package hostconfig

import (
	"context"
	"crypto/tls"
	"fmt"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/bundle"
)

// installPart installs what --only selects. It leaves the manifest alone: a later bundle with the same content finds no edit.
func (i *installer) installPart(ctx context.Context) error {
	content, err := i.part(ctx)
	if err != nil {
		return fmt.Errorf("nothing was changed: %w", err)
	}
	names := bundle.Changed(content.Digests(), nil)
	if err := i.replace(names, content); err != nil {
		return err
	}
	status, err := i.awaitReload(ctx)
	switch {
	case err != nil:
		return err
	case i.only == bundle.OnlyRevocations && status != nil && slices.Contains(status.PendingKeys, "revocation-file"):
		return fmt.Errorf("%s still accepts the revoked certificates until it restarts", i.next.Node)
	case len(names) == 0:
		i.say("no new %s", i.only)
	default:
		i.say("updated only %s", i.short(names))
	}
	return nil
}

// part returns the files that --only changes.
func (i *installer) part(ctx context.Context) (bundle.Files, error) {
	if i.host.Node != i.next.Node {
		return nil, fmt.Errorf("this host is not configured as node %q", i.next.Node)
	}
	if err := i.guardIdentity(); err != nil {
		return nil, err
	}
	content := bundle.Files{}
	if i.only == bundle.OnlyRevocations {
		if i.invalid == nil && i.home.Relative(i.hostSettings().Value("revocation-file")) != bundle.RevokedFile {
			return nil, fmt.Errorf("cannot install the revocations, because the revocation-file setting of node %s is not %s; run `leasehold config adopt`", i.next.Node, i.home.Resolve(bundle.RevokedFile))
		}
		if list, added := i.addedList(ctx); len(added) > 0 {
			content[i.home.Name(bundle.RevokedFile)] = list
		}
		return content, nil
	}
	for _, name := range i.changed {
		pair := i.home.PairOf(name)
		if pair == "" || i.next.Content[pair] == nil {
			continue
		}
		key := strings.TrimSuffix(pair, ".crt") + ".key"
		if _, err := tls.X509KeyPair(i.next.Content[pair], i.next.Content[key]); err != nil {
			return nil, fmt.Errorf("%s: %w", pair, err)
		}
		if !bundle.Renews(i.next.Content[pair], i.current[pair]) {
			return nil, fmt.Errorf("%s is not a renewal of the installed certificate: it is older, has a different CA, "+
				"or lacks one of the installed certificate's DNS names or IP addresses\nto install it anyway, run `leasehold config deliver` without --only", pair)
		}
		content[name] = i.next.Content[name]
	}
	return content, nil
}
