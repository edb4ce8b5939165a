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

// Recovery prepares the data directory of a stopped node for a new cluster that continues from another one's state.
type Recovery struct {
	// Node needs ID, Dir, Initial and Logger. Join adds addresses of former members. InPlace and Rejoin also use Revoked, DialPeer, Certificate and Roots.
	Node Directory
	// InPlace moves the node's data aside, and makes it start alone. Otherwise the conditions of Restore apply.
	InPlace bool
	// Force continues although the other members' responses advise against it. Without InPlace, it turns off all checks of the former members.
	Force bool
	// RevisionBump is added to the state's revision. With 0, the cluster begins at the Unix time of its first start, in microseconds.
	RevisionBump uint64
	// Source is, with InPlace, a data directory from which FromData continues instead of the node's own.
	Source string
	// Abandon lets Rejoin give up a restored or recovered cluster for the one that it was to replace. That cluster may still list the node
	// as a member, and must then remove it before it can join.
	Abandon bool
	// Members are, with Abandon, those of the cluster that the caller will ask for that removal. If set, Rejoin accepts no other cluster.
	Members []MemberStatus
	// Check makes Rejoin change nothing. The node may then be running, in which case only Node supplies addresses.
	Check bool
}

// RecoveryResult says what a Recovery has done.
type RecoveryResult struct {
	Objects  int
	Revision uint64   // the lowest at which the new cluster begins
	Kept     string   // path of the old data, "" if none was moved
	Notes    []string // for the operator
}

// FromData continues from a survivor's data directory, and replaces its cluster. With InPlace, dir is ignored in favor of Source or the node's own.
// An error wraps ErrRefused if Force would override it.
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
		o.Alone, o.LogEnd, o.Place, o.Others = true, data.LogEnd, placeIn(data, r.Node.ID), otherAddresses(r.Node, data)
		o.Others = slices.DeleteFunc(nonEmpty(append(o.Others, o.Place)...), func(at string) bool { return at == r.Node.Initial[r.Node.ID] })
	}
	return r.inNewDirectory(ctx, data.State, o, manifest)
}

// salvage rejects the directory of a node that never got a log, which would yield an empty cluster.
func (r Recovery) salvage(dir string) (datadir.Contents, error) {
	data, err := datadir.Salvage(dir, r.Node.Logger)
	if err == nil && data.LogEnd.Index == 0 {
		err = fmt.Errorf("%s contains no data", dir)
	}
	return data, err
}

// checksFirstStart reports whether the node of a new directory begins as after a Recovery in place.
func (r Recovery) checksFirstStart() bool { return len(r.Node.Initial) == 1 && !r.Force }

// FromBackup continues from a backup. Only with InPlace or Node.Join does the new cluster replace any other. Errors are as for FromData.
func (r Recovery) FromBackup(ctx context.Context, state *fsm.State, manifest backup.Manifest) (RecoveryResult, error) {
	if !r.InPlace {
		var o origin
		if len(r.Node.Join) > 0 && r.checksFirstStart() {
			o = origin{Alone: true, Others: nonEmpty(r.Node.Join...), Replaces: nonEmpty(strings.Split(manifest.Ancestry, ",")...)}
			if manifest.Ancestry == "" { // a backup of a version up to v0.4.0
				o.Replaces = nonEmpty(manifest.Cluster, trust.Unidentified)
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
	result, err := r.plan(state, 0, manifest.Saved, time.Now())
	if err := cmp.Or(checkFirstMember(r.Node.ID, r.Node.Initial), err); err != nil {
		return result, err
	}
	if o.Clock = r.RevisionBump == 0; o.Alone {
		o.Prepared = time.Now().UTC()
	}
	if err := noneRuns(ctx, r.Node, o.Others); err != nil {
		return result, err
	}
	if slices.Equal(o.Replaces, []string{trust.Unidentified}) {
		result.Notes = append(result.Notes, unidentifiedNote)
	}
	return result, datadir.Restore(r.Node.Dir, o.stamp(state, result.Revision), result.Revision, manifest)
}

const unidentifiedNote = "neither the backup nor the data directory identifies the old cluster, so its nodes will not stop by themselves: repair them before you start them"

// inPlace continues from the directory's own data if state is nil.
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
	earlier, place := originOf(dir.State), cmp.Or(placeIn(dir.Contents, r.Node.ID), placeIn(source, r.Node.ID))
	others, err := surveyMembers(ctx, node, dir.Contents, place, dir.Addresses[r.Node.ID], earlier.First, earlier.Original)
	if err != nil {
		return result, err
	}
	now, objection, notes := time.Now(), others.serving(), others.failures
	o := origin{Prepared: now.UTC(), Others: others.addresses, Alone: true, Clock: r.RevisionBump == 0}
	o.Blind, o.Place = dir.Prepared && earlier.Blind, place
	replaced, highest := []trust.Generation{generationIn(dir.Contents)}, uint64(0)
	if dir.State != nil {
		highest = dir.State.Revision()
	}
	var identified bool // the ID of the state's cluster is known
	if state == nil && dir.Prepared {
		dir.Cluster, dir.LogEnd = cmp.Or(earlier.Replaces...), earlier.LogEnd
	}
	if source.State != nil {
		state, o.LogEnd, identified = source.State, source.LogEnd, source.Cluster != ""
		replaced = slices.Insert(replaced, 0, generationIn(source))
		objection = errors.Join(objection, r.objectToSource(source, dir, others))
	} else if state == nil {
		if dir.Prepared {
			notes = append(notes, "continuing with the data that an earlier recovery or restore has prepared; to use the node's own data instead, add --from with its replaced-TIME directory")
		}
		state, o.LogEnd, identified = dir.State, dir.LogEnd, dir.Cluster != ""
		objection = errors.Join(objection, others.betterThan(r.Node.ID, dir.Contents), datadir.NotDiffering(r.Node.Dir))
	} else {
		names := cmp.Or(manifest.Ancestry, manifest.Cluster)
		own := nonEmpty(append(trust.Ancestry(replaced...), replaced[0].BackupID)...)
		own = slices.DeleteFunc(own, func(id string) bool { return id == trust.Unidentified })
		// Only the data of the backup's own cluster, or of a relative, lists the members that the restore may stop.
		o.Blind = o.Blind || !slices.ContainsFunc(strings.Split(names, ","), func(id string) bool { return slices.Contains(own, id) })
		identified = manifest.Ancestry != "" || !o.Blind && dir.Cluster != ""
		if names == "" && dir.Cluster == "" {
			notes = append(notes, unidentifiedNote)
		}
		replaced = append(replaced, trust.Generation{Replaces: strings.Split(names, ",")})
	}
	if !identified { // another restored or recovered node must still recognize this one
		replaced = append(replaced, trust.Generation{Replaces: []string{trust.Unidentified}})
	}
	if objection != nil && !r.Force {
		return result, refusal{objection.Error(), ErrRefused}
	} else if objection != nil {
		notes = append(notes, "forced, although "+strings.ReplaceAll(objection.Error(), "\n", "; "))
	}
	o.Replaces = trust.Ancestry(replaced...)
	for _, other := range others.responses {
		if highest = max(highest, other.Revision); !o.stray(other.response, o.Place) { // a stray would never look for its successor
			replaced = append(replaced, trust.Generation{Replaces: []string{other.Cluster}})
		}
	}
	if r.Force && dir.Claimant != "" {
		notes = append(notes, "forced, although "+dir.Claimant+" kept this node from starting: stop that cluster's nodes, unless it is a drill")
	}
	overrides := objection != nil || o.Blind || dir.Claimant != "" || dir.Prepared && earlier.Forced
	o.Replaces, o.Forced = trust.Ancestry(replaced...), r.Force && overrides
	if o.Original = others.original(o.Replaces); o.Original != "" {
		notes = append(notes, "the data directory is a copy of the node that serves at "+o.Original+": at an address that no member has had, this node runs as a drill")
	}

	if result, err = r.plan(state, highest, manifest.Saved, now); err != nil {
		return result, err
	}
	result.Notes = append(notes, result.Notes...)
	if result.Kept, err = dir.Restore(o.stamp(state, result.Revision), result.Revision, manifest, now); err != nil {
		return result, fmt.Errorf("%w; fix the cause and run the same command again", err)
	}
	return result, nil
}

// objectToSource returns each reason why continuing from source could lose writes, of other nodes or of dir. For a prepared directory,
// dir.Cluster and dir.LogEnd must be those of the data that it was recovered from; a restored one has no LogEnd. Logs of different
// clusters cannot be compared: even a successor may have been abandoned.
func (r Recovery) objectToSource(source datadir.Contents, dir *datadir.Replacement, others memberSurvey) error {
	guessed := dir.Prepared && slices.Contains(originOf(dir.State).Replaces, trust.Unidentified) // dir.Cluster may be an ancestor
	same, empty := source.Cluster != "" && source.Cluster == dir.Cluster && !guessed, dir.State == nil && dir.Cluster == ""
	if same {
		source.ReplacedBy = cmp.Or(source.ReplacedBy, dir.ReplacedBy)
		source.Reverted = source.Reverted || dir.Reverted && (dir.State == nil || source.LogEnd.Term <= dir.LogEnd.Term)
	}
	voter := "" // a start helps the source's cluster only if the node can still vote in it
	if same && dir.State != nil && !dir.Prepared && !dir.Reverted && datadir.NotDiffering(r.Node.Dir) == nil {
		voter = r.Node.ID
	}
	var own error
	switch {
	case dir.Prepared && dir.LogEnd.Index == 0:
		own = errors.New("this node is prepared to restore a backup, which may have writes that --from lacks")
	case dir.Rejoining:
		own = errors.New("a repair has prepared this node to join a cluster, which may have writes that --from lacks")
	case !same && !empty:
		own = errors.New("this node's own data may belong to another cluster than --from, and clients would lose its writes")
	case empty && !r.knowsMemberOf(source):
		own = errors.New("no member of --from has an address that this node is configured with, so it may be the data of another cluster")
	case source.LogEnd.Before(dir.LogEnd):
		own = errors.New("this node's own data is newer than that of --from, and clients would lose its writes")
	}
	return errors.Join(others.betterThan(voter, source), datadir.NotDiffering(r.Source), own)
}

// knowsMemberOf reports whether the node's settings have an address in common with data. It is true if either has none.
func (r Recovery) knowsMemberOf(data datadir.Contents) bool {
	configured := slices.AppendSeq(slices.Clone(r.Node.Join), maps.Values(r.Node.Initial))
	recorded := nonEmpty(slices.Collect(maps.Values(data.Addresses))...)
	return len(configured) == 0 || len(recorded) == 0 || slices.ContainsFunc(recorded, func(at string) bool { return slices.Contains(configured, at) })
}

const (
	// fallbackBump is added to a revision that is ahead of the clock.
	fallbackBump = 1_000_000_000
	maxRevision  = 1 << 62
	// usualSkew is how far a backup's time may be ahead of the clock without a note.
	usualSkew = time.Minute
)

// plan chooses the first revision. highest is the highest that the former cluster is known to have used, apart from state's.
func (r Recovery) plan(state *fsm.State, highest uint64, saved, now time.Time) (RecoveryResult, error) {
	result := RecoveryResult{Objects: Contents(state).Len(), Revision: clockRevision(now)}
	note := func(format string, args ...any) { result.Notes = append(result.Notes, fmt.Sprintf(format, args...)) }
	switch highest = max(highest, state.Revision()); {
	case r.RevisionBump > 0:
		result.Revision = state.Revision() + r.RevisionBump
		if result.Revision > maxRevision || result.Revision < r.RevisionBump {
			return result, fmt.Errorf("--revision-bump: %d is too large", r.RevisionBump)
		}
		if result.Revision <= highest {
			note("fencing tokens will fall, because the former cluster has reached revision %d: repeat the command without --revision-bump to avoid that", highest)
		}
	case result.Revision <= highest:
		// Only here is there a bump: it puts the cluster ahead of the clock, where a later restore may not reach it.
		result.Revision = highest + fallbackBump
		note("revision %d is ahead of this host's clock in microseconds, so it is raised by %d instead: check the clock", highest, fallbackBump)
	case saved.Sub(now) > usualSkew:
		note("the backup was saved at %s, which is in the future: check this host's clock before you start the node, or fencing tokens may fall", saved.Format(time.RFC3339))
	}
	return result, nil
}

// Rejoin prepares a node to join the cluster that has replaced its own, and moves its data aside. It also does so for a directory that is
// corrupt or, with dataLost, empty. An error wraps ErrRefused if no such cluster confirms with a quorum that the node is not its member.
// It also wraps ErrSound if the node's own cluster was replaced, is the replacement, or cannot be abandoned. An ordinary repair cannot help then.
func (r Recovery) Rejoin(ctx context.Context, dataLost bool) (kept string, err error) {
	if dataLost && !r.Check {
		if err := durable.MkdirAll(r.Node.Dir, 0o700); err != nil {
			return "", err
		}
	}
	dir := &datadir.Replacement{Rejoining: true} // for a check that cannot read the directory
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
		if working, err = others.abandonFor(r.Node.ID, dir); err != nil {
			return "", refusal{err.Error(), errors.Join(ErrRefused, ErrSound)}
		}
		listed := incarnations(r.Members)
		if len(listed) > 0 && len(working) > 0 && !slices.ContainsFunc(working, func(other surveyed) bool { return listed[other.ID] == other.Incarnation }) {
			reason := fmt.Sprintf("--kubeconfig is for another cluster than the old one, in which %s serves at %s", working[0].ID, working[0].at)
			return "", refusal{reason, errors.Join(ErrRefused, ErrSound)}
		}
	}
	for _, other := range working {
		if other.Revoked != "" {
			err = other.rejection()
			continue
		}
		next.Join, next.Members[other.ID] = append(next.Join, other.at), other.Incarnation
	}
	if err != nil { // a member that lacks the revocation would accept the node
		return "", err
	}
	if len(next.Join) == 0 {
		if err := others.startReplaces(r.Node.ID, dir.Contents); err != nil {
			advice := "\nto keep the old cluster instead, leave this node stopped, and add --abandon-recovery and --kubeconfig while that cluster has a quorum"
			return "", refusal{err.Error() + advice, errors.Join(ErrRefused, ErrSound)}
		}
		err := fmt.Errorf("found no restored or recovered cluster for %s to join at [%s]", r.Node.ID, strings.Join(others.addresses, " "))
		kind := ErrRefused
		if dir.State != nil && dir.ReplacedBy != "" {
			kind = errors.Join(ErrRefused, ErrSound)
			err = fmt.Errorf("%w, and a start does not help, because cluster %s has replaced its own: wait until that is ready, or give its peer address with --join; "+
				"if it already has another %s, disable this host and wipe it", err, dir.ReplacedBy, r.Node.ID)
		}
		return "", refusal{errors.Join(append(others.unusable, err)...).Error(), kind}
	}
	if r.Check {
		return "", nil
	}
	return dir.Rejoin(next, time.Now())
}

func generationIn(data datadir.Contents) trust.Generation {
	return generationOf(data.Cluster, data.State)
}

// placeIn returns origin.Place for a node's data. A lone node keeps that of its last recovery, so a repeated drill remains one.
func placeIn(data datadir.Contents, id string) string {
	if earlier := originOf(data.State); earlier.Alone && len(data.Servers) <= 1 {
		return earlier.Place
	} else if data.Cluster == "" {
		return ""
	}
	return cmp.Or(data.Members[id].Address, data.Addresses[id])
}
