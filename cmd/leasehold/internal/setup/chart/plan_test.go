package chart

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/leasehold/leasehold/cluster"
)

// releaseOf has the template "now", and a letter for each Pod:
//
//	u up    d down    s just ready    m missing    n up, but a non-voter    p pending, and never a member
//	o up with the template "old"    x down with it
func releaseOf(pods string) release {
	now := release{template: "now", replicas: len(pods), pods: map[string]pod{}, noQuorum: errors.New("no leader")}
	voters, ready := 0, 0
	for i, state := range pods {
		name, up := change{name: "l"}.pod(i), strings.ContainsRune("unos", state)
		p := pod{template: "now", revision: fmt.Sprint("r", i), updated: true, available: up, running: up, serving: up}
		member := cluster.MemberStatus{ID: name, Role: "voter", Responding: up}
		switch state {
		case 'o', 'x':
			p.template, p.updated = "old", false
		case 's':
			p.available = false
		case 'n':
			member.Role = "non-voter"
		}
		if state != 'm' {
			now.pods[name] = p
		}
		if state != 'p' {
			now.members = append(now.members, member)
		}
		voters += strings.Count("udsmox", string(state))
		ready += strings.Count("uos", string(state))
	}
	if 2*ready <= voters {
		now.members = nil
	}
	return now
}

func TestAChangeProceedsOnlyIfTheQuorumSurvivesIt(t *testing.T) {
	for name, test := range map[string]struct {
		pods     string
		replicas int
		template string
		quiet    time.Duration
		remove   string
		err      string
	}{
		"installation":                         {pods: "", replicas: 3, template: "next"},
		"fix of an installation":               {pods: "ppp", replicas: 3, template: "next"},
		"shrinking an installation":            {pods: "ppppp", replicas: 3, template: "now", err: "never been ready, uninstall it"},
		"shrinking while all Pods are down":    {pods: "ddd", replicas: 1, template: "now", err: "no leader"},
		"upgrade right after the installation": {pods: "sss", replicas: 3, template: "next", err: "l-0 has been ready for less than"},
		"rollback after a Pod was rejected":    {pods: "oom", quiet: time.Minute, replicas: 3, template: "old"},
		"rollback, stuck at the first Pod":     {pods: "doooo", quiet: time.Minute, replicas: 5, template: "old"},
		"upgrade":                              {pods: "uuu", replicas: 3, template: "next"},
		"upgrade, first Pod down":              {pods: "duu", replicas: 3, template: "next", err: "restarting l-2 would leave no quorum: 2 of 3 voters are ready; first bring back l-0"},
		"upgrade, second Pod missing":          {pods: "umu", replicas: 3, template: "next", err: "first bring back l-1"},
		"upgrade, last Pod down":               {pods: "uud", replicas: 3, template: "next"},
		"upgrade of five, one down":            {pods: "duuuu", replicas: 5, template: "next"},
		"upgrade of five, two down":            {pods: "duduu", replicas: 5, template: "next", err: "l-0 and l-2"},
		"upgrade of four, one down":            {pods: "duuu", replicas: 4, template: "next", err: "restarting l-3"},
		"upgrade during a replacement":         {pods: "nuu", replicas: 3, template: "next", err: "only 2 of the Pods are voters"},
		"upgrade without a quorum":             {pods: "ddu", replicas: 3, template: "next", err: "no leader"},
		"upgrade of a single replica":          {pods: "u", replicas: 1, template: "next"},
		"upgrade and growth":                   {pods: "u", replicas: 3, template: "next"},
		"upgrade between two restarts":         {pods: "oou", replicas: 3, template: "next", err: "earlier rollout"},
		"upgrade during a restart":             {pods: "ood", replicas: 3, template: "next", err: "earlier rollout"},
		"fix of a failed rollout":              {pods: "ood", quiet: time.Minute, replicas: 3, template: "next"},
		"rollback of a failed rollout":         {pods: "ood", quiet: time.Minute, replicas: 3, template: "old"},
		"rollback of a rollout that is stuck":  {pods: "odu", quiet: time.Minute, replicas: 3, template: "old", err: "restarting l-2"},
		"new user, one down":                   {pods: "duu", replicas: 3, template: "now"},
		"new user without a quorum":            {pods: "ddu", replicas: 3, template: "now"},
		"shrinking":                            {pods: "uuuuu", replicas: 3, template: "next", remove: "l-3 l-4"},
		"shrinking removes the dead first":     {pods: "uuuud", replicas: 3, template: "now", remove: "l-4 l-3"},
		"shrinking, one that stays down":       {pods: "duuuu", replicas: 3, template: "now", remove: "l-3 l-4"},
		"shrinking and upgrade, one down":      {pods: "duuuu", replicas: 3, template: "next", err: "restarting l-2"},
		"shrinking, two that stay down":        {pods: "dduuu", replicas: 3, template: "now", err: "remaining Pods would have no quorum"},
		"shrinking to a Pod that is no voter":  {pods: "nuu", replicas: 1, template: "now", err: "remaining Pods would have no quorum"},
		"shrinking without a quorum":           {pods: "uuddd", replicas: 3, template: "now", err: "no leader"},
		"rollback of growth that had no hosts": {pods: "uuupp", replicas: 3, template: "now"},
		"shrinking that resumes a rollout":     {pods: "doopp", quiet: time.Minute, replicas: 3, template: "now", err: "restarting l-2"},
		"restore":                              {pods: "", template: "next"},
		"restore over a release":               {pods: "ddd", template: "now", err: "restore.enabled"},
	} {
		now := releaseOf(test.pods)
		now.quiet = test.quiet
		remove, err := change{"l", test.replicas, test.template}.plan(now)
		assert.Equal(t, test.remove, strings.Join(remove, " "), name)
		if test.err == "" {
			assert.NoError(t, err, name)
		} else {
			assert.ErrorContains(t, err, test.err, name)
		}
	}
}

func TestOnlyPodsThatTheRolloutCannotReachAreNamedForDeletion(t *testing.T) {
	for name, test := range map[string]struct {
		pods     string
		replicas int
		template string
		stuck    string
	}{
		"fix of an installation":            {pods: "ppp", replicas: 3, template: "next", stuck: "r0 r1"},
		"fix that adds replicas":            {pods: "p", replicas: 3, template: "next", stuck: "r0"},
		"fix of a single replica":           {pods: "p", replicas: 1, template: "next"},
		"fix after all nodes have crashed":  {pods: "ddd", replicas: 3, template: "next", stuck: "r0 r1"},
		"installation":                      {pods: "", replicas: 3, template: "next"},
		"new user before the Pods are up":   {pods: "ppp", replicas: 3, template: "now"},
		"upgrade with a quorum":             {pods: "duuuu", replicas: 5, template: "next"},
		"only the failing Pod is outdated":  {pods: "xuu", replicas: 3, template: "now"},
		"an outdated Pod is still running":  {pods: "dud", replicas: 3, template: "next"},
		"the last Pod is outdated and runs": {pods: "ddu", replicas: 3, template: "next"},
	} {
		assert.Equal(t, test.stuck, strings.Join(change{"l", test.replicas, test.template}.stuck(releaseOf(test.pods)), " "), name)
	}
}

func TestARenamedReleaseDoesNotReplaceTheRunningPods(t *testing.T) {
	_, err := change{"other", 3, "next"}.plan(release{pods: releaseOf("uuu").pods})
	assert.ErrorContains(t, err, "do not change the Helm value fullnameOverride")
}
