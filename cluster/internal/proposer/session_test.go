package proposer

import (
	"bytes"
	"context"
	"fmt"
	"hash/maphash"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cluster/internal/leaderview"
	"github.com/leasehold/leasehold/cluster/internal/rpc"
	"github.com/leasehold/leasehold/fsm"
)

// bench is a proposer whose groups go straight to its machine. It sends only during flush.
type bench struct {
	*Proposer
	t       *testing.T
	machine *fsm.Machine
	opened  int // sessions
}

func withBench(t *testing.T, test func(*testing.T, *bench)) {
	synctest.Test(t, func(t *testing.T) {
		b := &bench{t: t, machine: fsm.New(fsm.Options{})}
		b.Proposer = New(Config{
			ID: "n1", Machine: b.machine, Logger: hclog.NewNullLogger(), Again: func(int) {},
			MaxEntry: 1 << 20, MaxCommand: 1 << 20, MaxWaiting: 1 << 20, MaxWaitingCommands: 100,
		})
		b.start(change(fsm.OpCreate, "lease"))
		b.flush()
		test(t, b)
		require.Zero(t, b.bytes)
	})
}

func change(op fsm.Op, name string) fsm.Command {
	return fsm.Command{Op: op, Key: fsm.Key{Resource: "leases", Name: name}}
}

// start returns once a command is queued.
func (b *bench) start(command fsm.Command) *proposal {
	go func() { _, _ = b.Propose(context.Background(), command) }()
	synctest.Wait()
	return b.waiting[len(b.waiting)-1]
}

func (b *bench) apply(commands []byte) []fsm.Result {
	index, _ := b.machine.Applied()
	return b.machine.Apply(&raft.Log{Index: index + 1, Term: 1, Data: append([]byte{fsm.EntryHeader}, commands...)}).([]fsm.Result)
}

func (b *bench) endSession() {
	b.apply(fsm.AppendCommand(nil, &fsm.Command{Op: fsm.OpEndSession, Node: "n1"}))
}

func (b *bench) flush() {
	for range 10 {
		f := b.group(leaderview.View{}, time.Now())
		if f == nil {
			return
		}
		if len(f.proposals) == 0 {
			b.opened++
		}
		commands, _ := b.encode(f)
		b.receive(f, b.apply(commands), nil)
	}
	b.t.Fatal("the proposer does not stop sending")
}

// lose sends the next group into a connection that breaks, and returns its commands.
func (b *bench) lose() []byte {
	f := b.group(leaderview.View{}, time.Now())
	commands, _ := b.encode(f)
	b.receive(f, nil, rpc.ErrUncertain)
	return commands
}

func (b *bench) requireWrites() {
	before, p := b.machine.State().Revision(), b.start(change(fsm.OpUpdate, "lease"))
	b.flush()
	require.Equal(b.t, fsm.Result{Outcome: fsm.Accepted, Revision: before + 1}, p.result)
}

// restore replaces the machine's state by a snapshot of it.
func (b *bench) restore() {
	snapshot, err := b.machine.Snapshot()
	require.NoError(b.t, err)
	var sink bufferSink
	require.NoError(b.t, snapshot.Persist(&sink))
	require.NoError(b.t, b.machine.Restore(io.NopCloser(&sink.data)))
}

type bufferSink struct {
	raft.DiscardSnapshotSink
	data bytes.Buffer
}

func (s *bufferSink) Write(p []byte) (int, error) { return s.data.Write(p) }

func TestRevertedProcessNeverGetsTheResultOfAnEqualCommand(t *testing.T) {
	conditional := change(fsm.OpUpdate, "lease")
	conditional.Expect.Revision = fsm.FirstRevision + 1
	for _, command := range []fsm.Command{change(fsm.OpCreate, "new"), conditional, change(fsm.OpDelete, "old")} {
		for _, laterWrites := range []int{0, 1, 100} {
			for name, event := range map[string]func(*bench){
				"first copy": func(*bench) {}, "second copy": func(b *bench) { b.lose() }, "restored machine": (*bench).restore,
			} {
				t.Run(fmt.Sprint(name, " ", command.Op, laterWrites), func(t *testing.T) {
					withBench(t, func(t *testing.T, b *bench) {
						b.start(change(fsm.OpCreate, "old"))
						b.flush()
						revert := b.Save()
						alice := b.start(command)
						b.flush()
						require.Equal(t, fsm.Accepted, alice.result.Outcome)
						for range laterWrites {
							b.requireWrites()
						}
						revert()
						bob := b.start(command)
						event(b)
						b.flush()
						if name == "second copy" {
							require.ErrorIs(t, bob.err, ErrUnknownOutcome)
						} else {
							require.Contains(t, []fsm.Outcome{fsm.Exists, fsm.Conflict, fsm.Missing}, bob.result.Outcome)
						}
						b.requireWrites()
					})
				})
			}
		}
	}
}

func TestProposalThatWasQueuedInASnapshotAppliesOnce(t *testing.T) {
	for name, test := range map[string]struct {
		later func(*bench)
		err   error
	}{
		"result stored":    {func(*bench) {}, nil},
		"result forgotten": {(*bench).requireWrites, ErrUnknownOutcome},
		"session ended":    {(*bench).endSession, ErrUnknownOutcome},
	} {
		for _, open := range []bool{true, false} {
			t.Run(fmt.Sprint(name, ", open ", open), func(t *testing.T) {
				withBench(t, func(t *testing.T, b *bench) {
					b.session.open = open
					first := b.start(change(fsm.OpUpdate, "lease"))
					revert := b.Save()
					b.flush()
					test.later(b)
					revert()
					again, revision := b.waiting[0], b.machine.State().Revision()
					b.flush()
					<-again.done
					require.Equal(t, revision, b.machine.State().Revision())
					require.Equal(t, test.err, again.err)
					if test.err == nil {
						require.Equal(t, first.result, again.result)
					}
					b.requireWrites()
				})
			})
		}
	}
}

func TestLostResponseOfAnEndedSessionIsUnknown(t *testing.T) {
	withBench(t, func(t *testing.T, b *bench) {
		p := b.start(change(fsm.OpCreate, "new"))
		b.apply(b.lose())
		b.endSession()
		b.flush()
		require.ErrorIs(t, p.err, ErrUnknownOutcome)
		b.requireWrites()
	})
}

func TestRejectedProposalsShareOneNewSession(t *testing.T) {
	withBench(t, func(t *testing.T, b *bench) {
		b.endSession()
		first, second := b.start(change(fsm.OpCreate, "a")), b.start(change(fsm.OpCreate, "b"))
		b.flush()
		require.Equal(t, fsm.Accepted, first.result.Outcome)
		require.Equal(t, fsm.Accepted, second.result.Outcome)
		require.Equal(t, 2, b.opened)
	})
}

func TestSessionIDThatWasUsedBeforeIsReplaced(t *testing.T) {
	for _, ended := range []bool{false, true} {
		withBench(t, func(_ *testing.T, b *bench) {
			if ended {
				b.endSession()
			}
			b.session = &session{id: b.session.id}
			b.flush()
			b.requireWrites()
		})
	}
}

func TestLateResultOfAnAbandonedProposalIsIgnored(t *testing.T) {
	withBench(t, func(t *testing.T, b *bench) {
		p := &proposal{command: change(fsm.OpCreate, "new")}
		require.NoError(t, b.add(p))
		f := b.group(leaderview.View{}, time.Now())
		commands, _ := b.encode(f)
		b.abandon(p)
		b.requireWrites()
		b.receive(f, b.apply(commands), nil)
		b.flush()
		require.Equal(t, 1, b.opened)
	})
}

func TestNonceDependsOnEachInput(t *testing.T) {
	seed, now := maphash.MakeSeed(), time.Now()
	nonces := map[uint64]bool{nonce(seed, &fsm.Command{}, 1, now): true, nonce(seed, &fsm.Command{}, 0, now.Add(1)): true}
	commands := []fsm.Command{{}, {Op: fsm.OpDelete}, {Key: fsm.Key{Name: "a"}}, {UID: "a"}, {Object: []byte("a")}, {Expect: fsm.Expect{Revision: 1}}}
	for _, command := range commands {
		nonces[nonce(seed, &command, 0, now)] = true
	}
	require.Len(t, nonces, 2+len(commands))
}
