package cluster_test

import (
	"math/rand/v2"
	"path"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/cluster/clustertest/skip"
)

// stalls is the delays that a busy host adds to every node of a tlsCluster.
type stalls struct {
	handshake time.Duration // of each connection
	write     time.Duration // the longest that a write to the disk takes
}

var allStalls = map[string]stalls{
	"handshakes": {handshake: 1100 * time.Millisecond}, // longer than Timing.Call
	"moves":      {handshake: 900 * time.Millisecond},
	"disks":      {write: 400 * time.Millisecond}, // longer than Timing.SlowSync
}

// stallsOf returns the zero value outside TestStalls.
func stallsOf(t *testing.T) stalls {
	if names := strings.Split(t.Name(), "/"); names[0] == "TestStalls" {
		return allStalls[names[1]]
	}
	return stalls{}
}

// storeCall implements cluster.Simulation.StoreCall.
func (s stalls) storeCall(operation string) (done func()) {
	if s.write > 0 && !strings.HasPrefix(operation, "read") {
		time.Sleep(rand.N(s.write))
	}
	return func() {}
}

// TestStalls repeats the scenarios of joins, clones, restores and recoveries on slow hosts.
func TestStalls(t *testing.T) {
	skip.Slow(t)
	t.Parallel()
	for name, list := range map[string][]func(*testing.T){"handshakes": scenarios, "moves": moves, "disks": slices.Concat(scenarios, moves)} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			for _, scenario := range list {
				t.Run(path.Ext(runtime.FuncForPC(reflect.ValueOf(scenario).Pointer()).Name())[1:], scenario)
			}
		})
	}
}

var scenarios = []func(*testing.T){
	TestAnAbandonedRecoveryRejoinsTheOldCluster,
	TestCheckAndAbandonTellOldNodesFromMembersOfTheNewCluster,
	TestRecoveryTakesOnlySilenceForALostHost,
	TestANewDirectoryYieldsToAMajorityThatHasReturned,
	TestARecoveryInPlaceChecksAndReplacesTheClusterOfItsSource,
	TestARecoveryInPlaceRefusesASourceOfAnotherCluster,
	TestARestoredClusterReportsTheOldOneThatServesBesideIt,
	TestAMemberCatchesUpFromALeaderThatJoinedWhileItWasAway,
	TestALeaderFindsAMemberThatMovedWhileItJoined,
	TestAMemberVotesForANodeThatJoinedWhileItWasAway,
	TestANodeThatHasJoinedFormsNoClusterOfItsOwn,
	TestANodeThatHasJoinedStaysWithItsFirstCluster,
	TestANodeWhoseJoinHadNoAnswerEntersNoOtherCluster,
	TestANodeThatAskedWhereNoClusterWasMayFormOne,
	TestANonvoterThatIsToldToStandDoesNot,
	TestTheFirstNodeWithoutItsVolumeDoesNotBootstrapAgain,
	TestANodeThatBootstrappedAgainStopsServingAndRemovesNobody,
	TestANonvoterKeepsTheOnlyVoterFromServingWithoutItsVolume,
	TestAnotherClusterAtTheMembersAddressesRemovesNobody,
	TestARolledBackMajorityLeavesTheNewerLogIntact,
	TestRolledBackMembersElectTheNewerLogIfTheyReachIt,
	TestRolledBackVotersThatReachOnlyANonvoterSaySo,
	TestARolledBackFollowerIsReportedAndCatchesUp,
	TestANodeRolledBackToBeforeTheGrowthStopsServing,
	TestClonesDoNotDialTheOriginal,
	TestASingleCloneStaysIsolatedWhenItsOriginalStops,
	TestACloneWithUnchangedFlagsIsRejected,
	TestANodeRestartedWithoutAQuorumReportsItsClusterAndTheEndOfItsLog,
	TestAddressesMayAllChangeAtOnce,
	TestNodesOfAFormerClusterDoNotOverwriteARestoredOne,
	TestANodeOfAFormerClusterGetsNoVoteFromOneThatForms,
	TestTheFirstNodeWithoutItsVolumeDoesNotServeBesideARecoveredCluster,
	TestARecoveredNodeYieldsToAClusterThatItCannotSuspend,
	TestARestoredNodeAtANewAddressSuspendsNobodyButIsNotReplaced,
	TestForceOverridesAClusterToWhichARecoveryHasYielded,
	TestAForcedRecoveryOfAMovedDiskIsNotADrill,
	TestARunningDrillDoesNotBlockARecovery,
	TestDrillsOfAClusterThatHasNotRegrownDoNotBlockARecovery,
	TestARecoveryMakesAClonedMemberProduction,
	TestAReplacedDirectoryThatComesBackDoesNotVote,
	TestAReplacementVotesForAMemberThatHasNotAppliedItsRecord,
	TestANodeWhoseJoinWasCutOffIsToldToJoinAgain,
	TestNodesJoinLeaveAndReturn,
	TestANodeThatWouldFormAClusterThatThereIsIsToldToJoin,
	TestARestoredClusterBeginsWhateverItsNodesAreToldToJoin,
	TestAMemberWithAnotherDirectoryIsToldSoWhileTheLeaderReachesIt,
	TestANonvoterWaitsForItsPromotion,
	TestALivingClusterOutlivesARestoreOfOneOfItsMembers,
	TestOldNodesStopForGoodWhenTheyReachTheirSuccessor,
	TestRecoveryRefusesToDropWritesThatHaveSurvived,
	TestRecoveryPassesOverARevertedLeaderWithTheLongestLog,
	TestARestoreOnEveryHostStartsOneCluster,
	TestARestoreOverCorruptDataReplacesARecoveredNodeThatWasDown,
	TestARestoreReplacesTheClusterAtItsAddressWhateverTheBackupNames,
	TestARecoveredNodeYieldsToTheRestoreOfABackupWithoutAncestry,
	TestARestoreOnAWipedHostYieldsToAWorkingClusterThatItDoesNotKnow,
	TestARecoveredNodeYieldsToWritesThatWereCommittedBeforeItsStart,
	TestOfTwoRecoveredNodesThatMissedEachOtherTheHigherRevisionRemains,
	TestADrillAtAMembersFormerAddressDoesNotStopProduction,
	TestAnInterruptedRecoveryIsCompletedByTheNext,
	TestStoredDirectoriesOfARecoveryOpen,
	TestARecoveryComparesItsRevisionWithThoseOfOtherNodes,
	TestACopyThatBeganWithoutChecksDoesNotStopARecoveredNode,
	TestARestartYieldsToAClusterThatServes,
	TestARestartBeforeTheOldHostsWaitsForThem,
	TestAGrownClusterYieldsAsAWhole,
	TestTwoDeadMembersOfFiveAreReplaced,
	TestARepairThatWasInterruptedIsGoneOnWith,
	TestADirectoryIsRepairedForItsNodeAlone,
	TestARepairedNonvoterWaitsForItsPromotion,
	TestARevokedLeaderIsCutOffLearnsOfItsRemovalAndNeedsANewCertificate,
	TestALeaderThatRevokesAllOthersOnlyIsolatesItself,
	TestRevokedHostsStopForTheirSuccessorAndCannotStopIt,
	TestARevokedNodeThatWasRolledBackStopsServing,
	TestADirectoryKnowsItsClusterFromAnother,
	TestAnEmptyDirectoryLearnsItsClusterFromWhoRefusesIt,
}

// In these scenarios a member has two addresses. Raft allows 2 s for a connection, which the addresses share, so the member would stay
// unavailable for as long as every handshake takes more than 1 s.
var moves = []func(*testing.T){
	TestADirectoryThatWasEmptiedWithoutARemovalIsRefusedByTheCluster,
	TestARepairedNodeIsFilledByItsPeersAndVotesAgain,
	TestAWipedMemberMustNotJoin,
	TestAnOldHostYieldsToARecoveredClusterAtANewAddress,
	TestANodeThatMovesIsFoundByTheOthers,
	TestANodeWhoseFlagsAreAheadOfARollingMoveSaysWhatHelps,
	TestAMajorityWithAReplacementOnAnotherHostElectsALeader,
}
