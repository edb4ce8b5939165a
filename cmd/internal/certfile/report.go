package certfile

import (
	"crypto/sha256"
	"encoding/hex"
	"slices"
	"time"
)

// Unusable is a set of files whose present content cannot be used. Their old content is in use; a restart would fail.
type Unusable struct {
	Certificate string // server, peer, client-ca, requestheader-client-ca, etcd, etcd-client-ca, move-etcd or move-etcd-ca
	Reason      string
}

// Unusable returns all such files.
func (k *Keeper) Unusable() []Unusable {
	var all []Unusable
	for _, s := range k.files.Statuses() {
		if s.Fault != nil {
			all = append(all, Unusable{s.Name, s.Fault.Error()})
		}
	}
	return all
}

// Settled returns a time before which every change of the files is either in use or reported by Unusable.
func (k *Keeper) Settled() time.Time { return k.files.Settled() }

// Expiry is when the first certificate of a file in use expires.
type Expiry struct {
	Certificate string // as in Unusable, or peer-ca
	File        string
	At          time.Time
	NotBefore   time.Time // of the same certificate
}

// Expiries returns the Expiry of each file.
func (k *Keeper) Expiries() []Expiry {
	var all []Expiry
	for _, e := range k.expiries() {
		all = append(all, Expiry{e.certificate, e.file.Path, e.at, e.from})
	}
	return all
}

// Digests returns, by flag, a digest of each file of authorities of clients, and of the revoked certificates if there are any.
// The order within a file does not count.
func (k *Keeper) Digests() map[string]string {
	all := make(map[string]string)
	for _, s := range k.clientSources() {
		all[s.files[0].Flag] = s.value().digest()
	}
	if digest := k.revoked.value().Digest; digest != "" {
		all[k.config.Revocations.Flag] = digest
	}
	return all
}

// PeerDigest returns such a digest of the peer CAs.
func (k *Keeper) PeerDigest() string { return k.peer.current.Load().authorities.digest() }

func (a *Authorities) digest() string {
	var each []string
	for _, authority := range a.certificates {
		digest := sha256.Sum256(authority.Raw)
		each = append(each, string(digest[:]))
	}
	slices.Sort(each)
	hash := sha256.New()
	for _, digest := range slices.Compact(each) {
		hash.Write([]byte(digest))
	}
	return hex.EncodeToString(hash.Sum(nil))
}
