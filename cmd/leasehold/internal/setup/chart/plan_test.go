package chart

import (
	"errors"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/leasehold/leasehold/cluster"
)

// membershipOf has a letter for each Pod:
//
//	u up    d down    n up, but a non-voter    p pending, and never a member
func membershipOf(pods string) membership {
	now := membership{replicas: len(pods), serving: map[string]bool{}, noQuorum: errors.New("no leader")}
	for i, state := range pods {
		name, up := (&release{name: "l"}).podName(i), strings.ContainsRune("un", state)
		now.serving[name] = up
		member := cluster.MemberStatus{ID: name, Role: "voter", Responding: up}
		if state == 'n' {
			member.Role = "non-voter"
		}
		if state != 'p' {
			now.members = append(now.members, member)
		}
	}
	if strings.Count(pods, "u") <= strings.Count(pods, "d") {
		now.members = nil
	}
	return now
}

func TestAChangeProceedsOnlyIfTheQuorumSurvivesIt(t *testing.T) {
	for name, test := range map[string]struct {
		pods     string
		replicas int
		remove   string
		err      string
	}{
		"installation":                         {pods: "", replicas: 3},
		"fix of an installation":               {pods: "ppp", replicas: 3},
		"shrinking an installation":            {pods: "ppppp", replicas: 3, err: "never been ready, uninstall it"},
		"shrinking while all Pods are down":    {pods: "ddd", replicas: 1, err: "no leader"},
		"upgrade, one down":                    {pods: "duu", replicas: 3},
		"upgrade without a quorum":             {pods: "ddu", replicas: 3},
		"growth":                               {pods: "u", replicas: 3},
		"shrinking":                            {pods: "uuuuu", replicas: 3, remove: "l-3 l-4"},
		"shrinking removes the dead first":     {pods: "uuuud", replicas: 3, remove: "l-4 l-3"},
		"shrinking, one that stays down":       {pods: "duuuu", replicas: 3, remove: "l-3 l-4"},
		"shrinking, two that stay down":        {pods: "dduuu", replicas: 3, err: "1 of 3 voters are ready; first bring back l-0 and l-1"},
		"shrinking to a Pod that is no voter":  {pods: "nuu", replicas: 1, err: "only 0 of the Pods are voters"},
		"shrinking without a quorum":           {pods: "uuddd", replicas: 3, err: "no leader"},
		"rollback of growth that had no hosts": {pods: "uuupp", replicas: 3},
		"restore":                              {pods: ""},
		"restore over a release":               {pods: "ddd", err: "restore.enabled"},
	} {
		c := check{release: release{name: "l"}, replicas: test.replicas}
		remove, err := c.plan(membershipOf(test.pods))
		assert.Equal(t, test.remove, strings.Join(remove, " "), name)
		if test.err == "" {
			assert.NoError(t, err, name)
		} else {
			assert.ErrorContains(t, err, test.err, name)
		}
	}
}

func TestARenamedReleaseDoesNotReplaceTheRunningPods(t *testing.T) {
	c := check{release: release{name: "other"}, replicas: 3}
	_, err := c.plan(membership{serving: membershipOf("uuu").serving})
	assert.ErrorContains(t, err, "do not change the Helm value fullnameOverride")
}
