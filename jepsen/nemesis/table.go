package nemesis

import (
	"slices"
	"time"
)

// Bounds for the duration of faults.
const (
	// longestOutage keeps a fault short that stops all writes.
	longestOutage = 4 * time.Second
	// shortestElection lets a fault of the leader last until the next leader is seen.
	shortestElection = 3500 * time.Millisecond
	// slowTransfer is about the time that a leader needs to transfer leadership if it gets the others' packets late: it has to connect,
	// which takes several round trips.
	slowTransfer = 1500 * time.Millisecond
	// restoreTime is about how long a restore stops all writes. A plan that assumed less would leave no time for writes between restores.
	restoreTime = giveUp + 3*time.Second
	// shortestHang outlasts a node's timeouts for calls to its peers.
	shortestHang = 14 * time.Second
	// The next segment of the log finds a full disk. So nodes have ended, and wait for space, well before the space comes back.
	shortestFull, longestFull = 4 * time.Second, 8 * time.Second
)

// Kinds returns all kinds, grouped by family.
func Kinds() []Kind { return slices.Clone(table) }

// table defines all kinds. Their targets are in choose.go, their steps in fault_*.go, and their evidence in effect.go.
var table = []Kind{
	{Name: "kill-one", Family: Killing,
		Does:    "One node is killed with SIGKILL, and started again later.",
		targets: oneNode, start: kill, effect: silent},
	{Name: "kill-leader", Family: Killing, Nodes: 3, Shortest: shortestElection,
		Does:    "The node that leads is killed with SIGKILL, and started again later.",
		targets: theLeader, start: kill, effect: newLeader},
	{Name: "kill-minority", Family: Killing, Nodes: 3,
		Does:    "As many nodes as the cluster can do without are killed in the same instant.",
		targets: aMinority, start: kill, effect: silent},
	{Name: "kill-majority", Family: Killing, Nodes: 3, Longest: longestOutage, Stops: true,
		Does:    "One node more than the cluster can do without is killed, all in the same instant.",
		targets: aMajority, start: kill, effect: silent},
	{Name: "kill-all", Family: Killing, Longest: longestOutage, Stops: true,
		Does:    "All nodes are killed with SIGKILL in the same instant.",
		targets: allNodes, start: kill, effect: silent},
	{Name: "restart-one", Family: Killing, Shortest: 3 * time.Second,
		Does:    "One node is stopped in good order and started again.",
		targets: oneNode, run: rollingRestart, effect: restarted},
	{Name: "rolling-restart", Family: Killing, Shortest: 10 * time.Second,
		Does:    "The nodes are stopped in good order and started again, one after the other, as for an upgrade.",
		targets: allNodes, run: rollingRestart, effect: restarted},
	{Name: "upgrade", Family: Killing, Nodes: 3, Needs: []Capability{CanExchange}, Shortest: 10 * time.Second,
		Does:    "As rolling-restart, from the former version to the current one. Then the former version must refuse the nodes' files, if they were migrated.",
		targets: allNodes, start: installCurrent, run: upgrade, effect: restarted},
	{Name: "upgrade-by-snapshots", Family: Killing, Nodes: 3, Needs: []Capability{CanExchange}, Shortest: 10 * time.Second,
		Does:    "Nodes keep little log and are upgraded one after the other. Meanwhile each version has to send the other a snapshot.",
		targets: allNodes, start: restartWithLittleLog, run: upgradeBySnapshots, stop: restartAsUsual},

	{Name: "pause-one", Family: Pausing,
		Does:    "One node is stopped where it stands with SIGSTOP, and goes on later without knowing.",
		targets: oneNode, start: pause, effect: silent},
	{Name: "pause-leader", Family: Pausing, Nodes: 3, Shortest: shortestElection,
		Does:    "The node that leads is stopped where it stands, and wakes up when another may lead.",
		targets: theLeader, start: pause, effect: firstOf(newLeader, silent)},
	{Name: "pause-majority", Family: Pausing, Nodes: 3, Longest: longestOutage, Stops: true,
		Does:    "One node more than the cluster can do without is stopped where it stands.",
		targets: aMajority, start: pause, effect: silent},
	{Name: "pause-followers", Family: Pausing, Nodes: 3, Longest: longestOutage, Stops: true,
		Does:    "All nodes but the one that leads are stopped where they stand: what it was asked for meanwhile stays in its log, with an unknown outcome.",
		targets: theFollowers, start: pause, effect: silent},
	{Name: "pause-all", Family: Pausing, Longest: longestOutage, Stops: true,
		Does:    "All nodes are stopped where they stand, and go on together.",
		targets: allNodes, start: pause, effect: silent},
	{Name: "throttle", Family: Pausing,
		Does:    "One node works for moments only and is stopped in between, as where too many share a processor: too slow to be of use, too lively to be dead.",
		targets: oneNode, run: throttle, draw: drawThrottle, effect: firstOf(slowSample(0.5), slowCalls, newLeader, anySilent)},

	{Name: "partition-leader", Family: Partitioning, Nodes: 3, Shortest: shortestElection,
		Does:    "The node that leads is cut off from the other nodes; clients still reach all.",
		targets: theLeader, start: cutOff, effect: newLeader},
	{Name: "partition-one", Family: Partitioning, Nodes: 3,
		Does:    "One node is cut off from the other nodes; clients still reach all.",
		targets: oneNode, start: cutOff, effect: disturbance},
	{Name: "partition-halves", Family: Partitioning, Nodes: 3,
		Does:    "The nodes are cut into a minority and a majority that do not hear each other.",
		targets: aMinority, start: cutOff, effect: disturbance},
	{Name: "partition-ring", Family: Partitioning, Nodes: 5,
		Does:    "Each node hears two neighbours only, so that every majority is another one.",
		targets: allNodes, start: ring, effect: disturbance},
	{Name: "partition-one-way", Family: Partitioning, Nodes: 3, Needs: []Capability{CanLoseTrafficOneWay},
		Does:    "One node no longer hears the others, or is no longer heard by them, but not both.",
		targets: oneNode, start: oneWay, draw: drawDirection, effect: disturbance},
	{Name: "partition-flapping", Family: Partitioning, Nodes: 3,
		Does:    "One node is cut off and connected again, many times, at odd moments.",
		targets: oneNode, start: cutOff, run: flap, draw: drawLeader, effect: disturbance},
	{Name: "partition-client", Family: Partitioning,
		Does:    "Clients no longer reach one node, which goes on among the others.",
		targets: oneNode, start: cutFromClients, draw: drawLeader, effect: firstOf(silent, lostCalls)},
	{Name: "swizzle", Family: Partitioning, Nodes: 3,
		Does:    "The links between nodes are cut one after the other, and mended in another order.",
		targets: allNodes, run: swizzle, effect: disturbance},

	{Name: "reset", Family: Packets, Needs: []Capability{CanReset}, Longest: longestOutage,
		Does:    "Connections from and to one node, or all, are answered with a reset.",
		targets: oneOrAll, start: resetConnections, draw: drawWide, effect: packetTrouble},
	{Name: "delay", Family: Packets, Needs: []Capability{CanDelay},
		Does:    "Packets from and to one node, or all, come late, some later than others.",
		targets: oneOrAll, start: delayPackets, draw: drawDelay, effect: packetTrouble},
	{Name: "delay-leader", Family: Packets, Nodes: 3, Shortest: slowTransfer, Needs: []Capability{CanDelay, CanLoseTrafficOneWay},
		Does:    "What the other nodes send to the one that leads comes late, so that it is the last to hear of a successor. What it sends, and clients, are as fast as ever.",
		targets: theLeader, start: delayIncoming, draw: drawLeaderDelay, effect: packetTrouble},
	{Name: "loss", Family: Packets, Needs: []Capability{CanLosePackets},
		Does:    "A share of the packets from and to one node, or all, vanishes.",
		targets: oneOrAll, start: losePackets, draw: drawLoss, effect: packetTrouble},

	{Name: "slow-disk", Family: Disks, Needs: []Capability{CanStallDisk},
		Does:    "Each sync of one node's disk takes a while longer.",
		targets: oneNode, start: slowDisk, draw: drawSyncDelay, effect: disturbance},
	{Name: "disk-error", Family: Disks, Needs: []Capability{CanStallDisk},
		Does:    "Each sync of one node's disk fails with an I/O error, or each write for want of space.",
		targets: oneNode, start: failDisk, draw: drawDiskError, effect: diskTrouble},
	{Name: "disk-full", Family: Disks, Needs: []Capability{CanFillDisk},
		Does:    "One node's disk is filled to the last byte, and gets its space back later.",
		targets: oneNode, start: fillDisk, run: useUpSegment, draw: drawLeader, effect: diskTrouble},
	{Name: "disk-full-all", Family: Disks, Needs: []Capability{CanFillDisk}, Shortest: shortestFull, Longest: longestFull, Stops: true,
		Does:    "All nodes' disks are filled to the last byte, and get their space back later.",
		targets: allNodes, start: fillDisk, run: useUpSegment, effect: diskTrouble},
	{Name: "disk-hung", Family: Disks, Nodes: 3, Needs: []Capability{CanStallDisk}, Shortest: shortestHang,
		Does:    "No sync of one node's disk returns for a long time.",
		targets: oneNode, start: hangDisk, draw: drawLeader, effect: diskTrouble},
	{Name: "power-loss-one", Family: Disks, Needs: []Capability{CanLosePower},
		Does:    "One node loses power: what its disk was not told to keep is gone.",
		targets: oneNode, start: losePower, draw: drawLeader, effect: silent},
	{Name: "power-loss-all", Family: Disks, Needs: []Capability{CanLosePower}, Longest: longestOutage, Stops: true,
		Does:    "All nodes lose power in the same instant: what their disks were not told to keep is gone.",
		targets: allNodes, start: losePower, effect: silent},
	{Name: "corrupt", Family: Disks, Nodes: 3, Harms: true, Shortest: 6 * time.Second,
		Does:    "A bit in the files of a node that is down is flipped, in a minority at most; then it is started.",
		targets: claimOne, start: damage, run: connectIfStarted, stop: undoDamage, draw: drawBitFlip, effect: failedLater},
	{Name: "truncate", Family: Disks, Nodes: 3, Harms: true, Shortest: 6 * time.Second,
		Does:    "A segment of the log, or raft.db, of a node that is down is cut short, in a minority at most; then it is started.",
		targets: claimOne, start: damage, run: connectIfStarted, stop: undoDamage, draw: always(Truncate), effect: failedLater},
	{Name: "wipe", Family: Disks, Nodes: 3, Harms: true, Shortest: 6 * time.Second,
		Does:    "A node that is down loses all its files, in a minority at most, and is started: the others must refuse it.",
		targets: claimOne, start: damage, run: checkStaysOut, stop: undoDamage, draw: always(Wipe), effect: stayedOut},

	{Name: "clock-jump", Family: Clocks, Needs: []Capability{CanSetClock},
		Does:    "The wall clock of one node, or of all, jumps by minutes or hours, and back later.",
		targets: oneOrAll, start: shiftClock, draw: drawOffset, effect: misdated},
	{Name: "clock-strobe", Family: Clocks, Needs: []Capability{CanSetClock},
		Does:    "The wall clock of one node, or of all, jumps to and fro many times.",
		targets: oneOrAll, start: shiftClock, run: strobe, draw: drawOffset, effect: misdated},
	{Name: "clock-rate", Family: Clocks, Nodes: 3, Needs: []Capability{CanScaleTimeouts}, Shortest: 8 * time.Second,
		Does:    "Nodes are restarted with clocks for elections that run at half to twice the speed, each at its own.",
		targets: allNodes, start: scaleTimeouts, stop: restartAsUsual, draw: drawRates, effect: restarted},

	{Name: "transfer", Family: Members, Nodes: 3, Needs: []Capability{CanTransfer},
		Does:    "The leader is asked to hand over, again and again.",
		targets: theLeader, start: transfer, run: transferOften, effect: newLeader},
	{Name: "membership", Family: Members, Nodes: 3, Needs: []Capability{CanChangeMembers}, Harms: true, Shortest: 3 * time.Second,
		Does:    "A node, one of a minority, is taken out of the cluster, and let in again with an empty directory.",
		targets: claimOne, start: removeMember, stop: rejoin},
	{Name: "rotation", Family: Members, Needs: []Capability{CanRotate}, Shortest: 4 * time.Second,
		Does:    "The authority of the peers is replaced by another, and all nodes' certificates with it, while they serve.",
		targets: allNodes, start: rotate},
	{Name: "restore", Family: Members, Needs: []Capability{CanRebuild}, Shortest: restoreTime, Longest: restoreTime, Stops: true,
		Does:    "A backup is taken while no client reaches the cluster, all nodes lose their files, and a new cluster begins with it.",
		targets: claimAll, start: restore, run: awaitRestored},

	{Name: "snapshot-pressure", Family: Load, Nodes: 3, Shortest: 12 * time.Second,
		Does:    "Nodes keep little log, and one follower is cut off until it has to be sent a snapshot.",
		targets: allNodes, start: keepLittleLog, run: fillLog, stop: restartAsUsual, effect: needsSnapshot},
	{Name: "overload", Family: Load, Bursts: true,
		Does: "Clients send many times as much as usual.",
		run:  overload, draw: drawFactor, effect: loaded},
}
