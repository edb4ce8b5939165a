package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/leasehold/leasehold/cluster/internal/datadir"
	"github.com/leasehold/leasehold/cluster/internal/trust"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/backup"
	"github.com/leasehold/leasehold/fsm/durable"
)

// Recovery prepares a stopped node's data directory to start a new cluster from a backup or a surviving node's data, or to join such a cluster.
type Recovery struct {
	// Node must have ID, Dir, Initial and Logger. Its Join lists more addresses of former members. InPlace and Rejoin also use Revoked,
	// DialPeer, Certificate and Roots.
	Node Directory
	// InPlace moves the node's data aside, and makes the node start a single-node cluster. Without it, the conditions of Restore apply.
	InPlace bool
	// Force continues even if the other members' responses show that writes could be lost. Without InPlace, it skips all checks of the
	// former members.
	Force bool
	// RevisionBump is added to the state's revision. If it is 0, the first revision is the Unix time of the first start, in microseconds.
	RevisionBump uint64
	// Source, with InPlace, is a data directory that FromData recovers from instead of the node's own.
	Source string
	// Abandon makes Rejoin discard a restored or recovered cluster, and return the node to the old cluster. If the old cluster still lists
	// the node as a member, the caller must remove it there before it can join.
	Abandon bool
	// Members, with Abandon, are the members of the cluster from which the caller will remove the node. If set, Rejoin accepts no other cluster.
	Members []MemberStatus
	// Check makes Rejoin a dry run. The node may then be running, in which case its directory is not read and only Node supplies addresses.
	Check bool
}

// RecoveryResult says what a Recovery has done.
type RecoveryResult struct {
	Objects  int
	Revision uint64   // lower bound for the new cluster's first revision
	Kept     string   // path of the old data, "" if none was moved
	Notes    []string // warnings to show to the operator
}

// FromData prepares a cluster that replaces that of the surviving data directory dir. With InPlace, it ignores dir and reads Source or the
// node's own directory. An error wraps ErrRefused if Force would override it.
func (r Recovery) FromData(ctx context.Context, dir string, manifest backup.Manifest) (RecoveryResult, error) {
	if r.InPlace {
		return r.inPlace(ctx, nil, manifest)
	}
	data, err := r.salvage(dir)
	if err != nil {
		return RecoveryResult{}, err
	}
	o := origin{Replaces: trust.Ancestry(generationIn(data))}
	if r.checksFirstStart() {
		o.Alone, o.LogEnd, o.Place, o.Others = true, data.LogEnd, formerAddressIn(data, r.Node.ID), otherAddresses(r.Node, data)
		o.Others = slices.DeleteFunc(distinct(append(o.Others, o.Place)...), func(address string) bool { return address == r.Node.Initial[r.Node.ID] })
	}
	return r.inNewDirectory(ctx, data.State, o, manifest)
}

// salvage reads a data directory. It fails if the directory has no log, because recovering from it would yield an empty cluster.
func (r Recovery) salvage(dir string) (datadir.Contents, error) {
	data, err := datadir.Salvage(dir, r.Node.Logger)
	if err == nil && data.LogEnd.Index == 0 {
		err = fmt.Errorf("%s contains no data", dir)
	}
	return data, err
}

// checksFirstStart reports whether a node that is prepared without InPlace must also check the former members at its first start.
func (r Recovery) checksFirstStart() bool { return len(r.Node.Initial) == 1 && !r.Force }

// FromBackup prepares a cluster from a backup. It records that it replaces the old cluster only with InPlace or Node.Join. Errors are as
// for FromData.
func (r Recovery) FromBackup(ctx context.Context, state *fsm.State, manifest backup.Manifest) (RecoveryResult, error) {
	if !r.InPlace {
		var o origin
		if len(r.Node.Join) > 0 && r.checksFirstStart() {
			o = origin{Alone: true, Others: distinct(r.Node.Join...), Replaces: distinct(strings.Split(manifest.Ancestry, ",")...)}
			if manifest.Ancestry == "" { // a backup of a version up to v0.4.0
				o.Replaces = distinct(manifest.Cluster, trust.Unidentified)
			}
		}
		return r.inNewDirectory(ctx, state, o, manifest)
	}
	if err := durable.MkdirAll(r.Node.Dir, 0o700); err != nil {
		return RecoveryResult{}, err
	}
	return r.inPlace(ctx, state, manifest)
}

func (r Recovery) inNewDirectory(ctx context.Context, state *fsm.State, o origin, manifest backup.Manifest) (RecoveryResult, error) {
	result, err := r.chooseRevision(state, 0, manifest.Saved, time.Now())
	if err := cmp.Or(checkFirstMember(r.Node.ID, r.Node.Initial), err); err != nil {
		return result, err
	}
	if o.Clock = r.RevisionBump == 0; o.Alone {
		o.Prepared = time.Now().UTC()
	}
	if err := checkNothingRuns(ctx, r.Node, o.Others); err != nil {
		return result, err
	}
	if slices.Equal(o.Replaces, []string{trust.Unidentified}) {
		result.Notes = append(result.Notes, unidentifiedNote)
	}
	return result, datadir.Restore(r.Node.Dir, o.attachTo(state, result.Revision), result.Revision, manifest)
}

const unidentifiedNote = "neither the backup nor the data directory identifies the old cluster, so its nodes will not stop by themselves: repair them before you start them"

// inPlace implements Recovery.InPlace. state comes from a backup, or is nil to recover from Source or the node's own data.
func (r Recovery) inPlace(ctx context.Context, state *fsm.State, manifest backup.Manifest) (result RecoveryResult, err error) {
	source, node := datadir.Contents{}, r.Node
	if state == nil && r.Source != "" {
		if source, err = r.salvage(r.Source); err != nil {
			return result, fmt.Errorf("--from: %w", err)
		}
		node.Join = otherAddresses(r.Node, source)
	}
	dir, err := datadir.BeginReplacement(r.Node.Dir, r.Node.Logger)
	if err != nil {
		return result, err
	}
	defer dir.Close()
	if cmp.Or(state, source.State, dir.State) == nil {
		return result, cmp.Or(dir.Unreadable, fmt.Errorf("%s contains no data: check that its volume is mounted, or use another survivor or a backup", r.Node.Dir))
	}
	earlier, formerAddress := originOf(dir.State), cmp.Or(formerAddressIn(dir.Contents, r.Node.ID), formerAddressIn(source, r.Node.ID))
	others, err := surveyMembers(ctx, node, dir.Contents, formerAddress, dir.Addresses[r.Node.ID], earlier.First, earlier.Original)
	if err != nil {
		return result, err
	}
	now, unsafeErr, notes := time.Now(), others.checkNoClusterServes(), others.failures
	o := origin{Prepared: now.UTC(), Others: others.addresses, Alone: true, Clock: r.RevisionBump == 0}
	o.Blind, o.Place = dir.Prepared && earlier.Blind, formerAddress
	replaced, highest := []trust.Generation{generationIn(dir.Contents)}, uint64(0)
	if dir.State != nil {
		highest = dir.State.Revision()
	}
	var identified bool // the ID of the cluster from which state comes is known
	if state == nil && dir.Prepared {
		dir.Cluster, dir.LogEnd = cmp.Or(earlier.Replaces...), earlier.LogEnd
	}
	if source.State != nil {
		state, o.LogEnd, identified = source.State, source.LogEnd, source.Cluster != ""
		replaced = slices.Insert(replaced, 0, generationIn(source))
		unsafeErr = errors.Join(unsafeErr, r.checkSource(source, dir, others))
	} else if state == nil {
		if dir.Prepared {
			notes = append(notes, "continuing with the data that an earlier recovery or restore has prepared; to use the node's original data instead, pass its replaced-TIME directory to --from")
		}
		state, o.LogEnd, identified = dir.State, dir.LogEnd, dir.Cluster != ""
		unsafeErr = errors.Join(unsafeErr, others.checkNoWritesLost(r.Node.ID, dir.Contents), datadir.NotDiffering(r.Node.Dir))
	} else {
		backupClusters := cmp.Or(manifest.Ancestry, manifest.Cluster)
		ownClusters := distinct(append(trust.Ancestry(replaced...), replaced[0].BackupID)...)
		ownClusters = slices.DeleteFunc(ownClusters, func(id string) bool { return id == trust.Unidentified })
		// The directory lists the right members to check only if it belongs to the backup's cluster, or to one related to it by a restore
		// or recovery.
		o.Blind = o.Blind || !slices.ContainsFunc(strings.Split(backupClusters, ","), func(id string) bool { return slices.Contains(ownClusters, id) })
		identified = manifest.Ancestry != "" || !o.Blind && dir.Cluster != ""
		if backupClusters == "" && dir.Cluster == "" {
			notes = append(notes, unidentifiedNote)
		}
		replaced = append(replaced, trust.Generation{Replaces: strings.Split(backupClusters, ",")})
	}
	if !identified { // so that other restored or recovered nodes still detect this one as a competitor
		replaced = append(replaced, trust.Generation{Replaces: []string{trust.Unidentified}})
	}
	if unsafeErr != nil && !r.Force {
		return result, rejectionError{unsafeErr.Error(), ErrRefused}
	} else if unsafeErr != nil {
		notes = append(notes, "ignored because of --force: "+strings.ReplaceAll(unsafeErr.Error(), "\n", "; "))
	}
	o.Replaces = trust.Ancestry(replaced...)
	for _, other := range others.responses {
		if highest = max(highest, other.Revision); !o.lostItsVolume(other.response, o.Place) { // such a node never looks for a successor
			replaced = append(replaced, trust.Generation{Replaces: []string{other.Cluster}})
		}
	}
	if r.Force && dir.Claimant != "" {
		notes = append(notes, "ignored because of --force: "+dir.Claimant+" blocked this node's last start. Stop the nodes of that cluster, unless it is only a recovery test")
	}
	overrides := unsafeErr != nil || o.Blind || dir.Claimant != "" || dir.Prepared && earlier.Forced
	o.Replaces, o.Forced = trust.Ancestry(replaced...), r.Force && overrides
	if o.Original = others.findOriginal(o.Replaces); o.Original != "" {
		notes = append(notes, "the data directory is a copy of the node that serves at "+o.Original+": if you start this node at an address that no member has used, it runs as a drill (a test that does not replace the original)")
	}

	if result, err = r.chooseRevision(state, highest, manifest.Saved, now); err != nil {
		return result, err
	}
	result.Notes = append(notes, result.Notes...)
	if result.Kept, err = dir.Restore(o.attachTo(state, result.Revision), result.Revision, manifest, now); err != nil {
		return result, fmt.Errorf("%w; fix the cause and run the same command again", err)
	}
	return result, nil
}

// checkSource returns each reason why recovering from source could lose writes that dir or other nodes have. If dir was prepared by an
// earlier recovery, dir.Cluster and dir.LogEnd must describe the data that it was recovered from; after a restore, LogEnd is zero. Logs of
// different clusters cannot be compared: even the newer cluster may have been abandoned.
func (r Recovery) checkSource(source datadir.Contents, dir *datadir.Replacement, others memberSurvey) error {
	clusterIDUncertain := dir.Prepared && slices.Contains(originOf(dir.State).Replaces, trust.Unidentified) // dir.Cluster may name an earlier cluster
	same, empty := source.Cluster != "" && source.Cluster == dir.Cluster && !clusterIDUncertain, dir.State == nil && dir.Cluster == ""
	if same {
		source.ReplacedBy = cmp.Or(source.ReplacedBy, dir.ReplacedBy)
		source.Reverted = source.Reverted || dir.Reverted && (dir.State == nil || source.LogEnd.Term <= dir.LogEnd.Term)
	}
	voter := "" // this node's ID, if simply starting it would add a vote to the source's cluster
	if same && dir.State != nil && !dir.Prepared && !dir.Reverted && datadir.NotDiffering(r.Node.Dir) == nil {
		voter = r.Node.ID
	}
	var ownDataErr error
	switch {
	case dir.Prepared && dir.LogEnd.Index == 0:
		ownDataErr = errors.New("this node is prepared to restore a backup, which may have writes that the --from directory lacks")
	case dir.Rejoining:
		ownDataErr = errors.New("a repair has prepared this node to join a cluster, which may have writes that the --from directory lacks")
	case !same && !empty:
		ownDataErr = errors.New("this node's own data may belong to another cluster than the --from directory, and clients would lose this node's writes")
	case empty && !r.sharesAddressWith(source):
		ownDataErr = errors.New("the --from directory may belong to another cluster: none of its members' addresses is in this node's configuration")
	case source.LogEnd.Before(dir.LogEnd):
		ownDataErr = errors.New("this node's own data is newer than the --from directory, and clients would lose the newer writes")
	}
	return errors.Join(others.checkNoWritesLost(voter, source), datadir.NotDiffering(r.Source), ownDataErr)
}

// sharesAddressWith reports whether a peer address in the node's configuration also appears in data, or either of them has no addresses.
func (r Recovery) sharesAddressWith(data datadir.Contents) bool {
	configured := slices.AppendSeq(slices.Clone(r.Node.Join), maps.Values(r.Node.Initial))
	recorded := distinct(slices.Collect(maps.Values(data.Addresses))...)
	return len(configured) == 0 || len(recorded) == 0 || slices.ContainsFunc(recorded, func(addr string) bool { return slices.Contains(configured, addr) })
}

const (
	// fallbackBump is added to a revision that is ahead of the clock.
	fallbackBump = 1_000_000_000
	maxRevision  = 1 << 62
	// maxClockSkew is how far a backup's timestamp may be ahead of the local clock without a warning.
	maxClockSkew = time.Minute
)

// chooseRevision chooses the new cluster's first revision. highest is the highest revision known from the former cluster, apart from state's.
func (r Recovery) chooseRevision(state *fsm.State, highest uint64, saved, now time.Time) (RecoveryResult, error) {
	result := RecoveryResult{Objects: Contents(state).Len(), Revision: clockRevision(now)}
	addNote := func(format string, args ...any) { result.Notes = append(result.Notes, fmt.Sprintf(format, args...)) }
	switch highest = max(highest, state.Revision()); {
	case r.RevisionBump > 0:
		result.Revision = state.Revision() + r.RevisionBump
		if result.Revision > maxRevision || result.Revision < r.RevisionBump {
			return result, fmt.Errorf("--revision-bump: %d is too large", r.RevisionBump)
		}
		if result.Revision <= highest {
			addNote("fencing tokens will decrease, because the former cluster has reached revision %d: repeat the command without --revision-bump to avoid that", highest)
		}
	case result.Revision <= highest:
		// Bump only in this case: a bump puts the revision ahead of the clock, so a later restore may start at a lower revision.
		result.Revision = highest + fallbackBump
		addNote("revision %d is ahead of this host's clock (Unix time in microseconds), so the new cluster starts %d above that revision: check the clock", highest, fallbackBump)
	case saved.Sub(now) > maxClockSkew:
		addNote("the backup was saved at %s, which is in the future: check this host's clock before you start the node, or fencing tokens may decrease", saved.Format(time.RFC3339))
	}
	return result, nil
}

// Rejoin moves a node's data aside, and prepares the node to join the cluster that has replaced its own. The directory may be corrupt or,
// with dataLost, empty. The error wraps ErrRefused if no such cluster confirms, with a quorum, that the node is not yet a member. It also
// wraps ErrSound if an ordinary repair cannot help: the node's cluster was replaced, is itself the replacement, or cannot be abandoned.
func (r Recovery) Rejoin(ctx context.Context, dataLost bool) (kept string, err error) {
	if dataLost && !r.Check {
		if err := durable.MkdirAll(r.Node.Dir, 0o700); err != nil {
			return "", err
		}
	}
	dir := &datadir.Replacement{Rejoining: true} // placeholder for a dry run if the directory is in use or missing
	if running, _ := datadir.InUse(r.Node.Dir); !r.Check || !running && durable.Exists(r.Node.Dir) {
		if dir, err = datadir.BeginReplacement(r.Node.Dir, r.Node.Logger); err != nil {
			return "", err
		}
		defer dir.Close()
	}
	if dir.State == nil && dir.Unreadable == nil && !dir.Rejoining && !dataLost {
		return "", fmt.Errorf("%s contains no data; check that it is the right directory and is mounted, and add --data-is-lost if the data is lost", r.Node.Dir)
	}
	others, err := surveyMembers(ctx, r.Node, dir.Contents)
	if err != nil {
		return "", err
	}
	next := datadir.Rejoin{ID: r.Node.ID, Nonvoter: dir.Members[r.Node.ID].Nonvoter, Members: make(datadir.Members)}
	working := others.joinable(dir.Contents)
	if r.Abandon {
		if working, err = others.oldClusterNodes(r.Node.ID, dir); err != nil {
			return "", rejectionError{err.Error(), errors.Join(ErrRefused, ErrSound)}
		}
		listed := incarnations(r.Members)
		if len(listed) > 0 && len(working) > 0 && !slices.ContainsFunc(working, func(s surveyResponse) bool { return listed[s.ID] == s.Incarnation }) {
			reason := fmt.Sprintf("--kubeconfig is for another cluster: it must be for the old cluster, which includes %s at %s", working[0].ID, working[0].address)
			return "", rejectionError{reason, errors.Join(ErrRefused, ErrSound)}
		}
	}
	for _, other := range working {
		if other.Revoked != "" {
			err = other.rejection()
			continue
		}
		next.Join, next.Members[other.ID] = append(next.Join, other.address), other.Incarnation
	}
	if err != nil { // fail even if another member, which lacks the revocation, would accept the node
		return "", err
	}
	if len(next.Join) == 0 {
		if err := others.checkSafeToStart(r.Node.ID, dir.Contents); err != nil {
			advice := "\nto keep the old cluster instead, leave this node stopped, and repeat the command with --abandon-recovery and --kubeconfig while the old cluster has a quorum"
			return "", rejectionError{err.Error() + advice, errors.Join(ErrRefused, ErrSound)}
		}
		err := fmt.Errorf("found no restored or recovered cluster for %s to join at [%s]", r.Node.ID, strings.Join(others.addresses, " "))
		kind := ErrRefused
		if dir.State != nil && dir.ReplacedBy != "" {
			kind = errors.Join(ErrRefused, ErrSound)
			err = fmt.Errorf("%w. Starting the node does not help, because cluster %s has replaced its cluster. Wait until the new cluster is ready, or give its peer address with --join. "+
				"If the new cluster already has another node named %s, disable this host and wipe it", err, dir.ReplacedBy, r.Node.ID)
		}
		return "", rejectionError{errors.Join(append(others.unverifiedErrs, err)...).Error(), kind}
	}
	if r.Check {
		return "", nil
	}
	return dir.Rejoin(next, time.Now())
}

func generationIn(data datadir.Contents) trust.Generation {
	return generationOf(data.Cluster, data.State)
}

// formerAddressIn returns origin.Place for node id: its peer address according to data. If data is from a recovered cluster that still has
// one node, it returns that recovery's Place, so that repeating a drill does not make it look like production.
func formerAddressIn(data datadir.Contents, id string) string {
	if earlier := originOf(data.State); earlier.Alone && len(data.Servers) <= 1 {
		return earlier.Place
	} else if data.Cluster == "" {
		return ""
	}
	return cmp.Or(data.Members[id].Address, data.Addresses[id])
}
