package httpapi

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/url"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/leasehold/leasehold/cluster/changefeed"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/kinds/namespace"
)

const allLeasesPath = "/apis/coordination.k8s.io/v1/leases"

func (d *door) listPage(t *testing.T, path string) (page metav1.PartialObjectMetadataList) {
	t.Helper()
	got := d.do(t, "GET", path, "")
	require.Equal(t, 200, got.StatusCode, got.body)
	require.NoError(t, json.Unmarshal([]byte(got.body), &page))
	return page
}

// Names such as "a", "a-a" and "a0" sort differently in the store than in the list.
func TestPagesOfNamespacesAreInOrderAndCountTheRestWhileNamespacesAreAdded(t *testing.T) {
	d := openDoor(t)
	random := rand.New(rand.NewPCG(3, 4))
	exists := map[string]bool{}
	for _, name := range namespace.Founding {
		exists[name] = true
	}
	add := func() {
		name := []string{"a", "kube"}[random.IntN(2)]
		for range random.IntN(4) {
			name += []string{"-a", "-0", "0", "a"}[random.IntN(4)]
		}
		if random.IntN(3) == 0 {
			d.do(t, "POST", namespacesPath, `{"metadata":{"name":"`+name+`"}}`)
		} else {
			d.store.change(t, fsm.OpCreate, name, fmt.Sprint("l", random.Uint64()), nil)
		}
		exists[name] = true
	}
	for range 30 {
		add()
	}
	for range 8 {
		want := slices.Sorted(maps.Keys(exists))
		var got []string
		for token := ""; ; add() {
			page := d.listPage(t, fmt.Sprintf("%s?limit=%d&continue=%s", namespacesPath, 1+random.IntN(12), token))
			for _, item := range page.Items {
				got = append(got, item.Name)
			}
			if token = page.Continue; token == "" {
				break
			}
			require.NotNil(t, page.RemainingItemCount)
			require.EqualValues(t, len(want)-len(got), *page.RemainingItemCount)
		}
		require.Equal(t, want, got)
	}
}

func TestAFurtherPageOfNamespacesCostsTheSameHoweverManyThereAre(t *testing.T) {
	allocations := func(namespaces int) float64 {
		store := newOneNode(t)
		for i := range namespaces {
			store.change(t, fsm.OpCreate, fmt.Sprintf("a-namespace-with-a-long-name-%04d", i), "a", nil)
		}
		s := newServer(t, store)
		var first metav1.PartialObjectMetadataList
		require.NoError(t, json.Unmarshal(ask(t, s, namespacesPath+"?limit=5").Body.Bytes(), &first))
		return testing.AllocsPerRun(3, func() {
			require.Equal(t, 200, ask(t, s, namespacesPath+"?limit=5&continue="+first.Continue).Code)
		})
	}
	assert.Less(t, allocations(2000), 1.5*allocations(20))
}

func TestAnObjectWhoseNameSortsLastEndsItsNamespace(t *testing.T) {
	store := newOneNode(t)
	for _, key := range [][2]string{{"x", "\xff\xff"}, {"y", "a"}} {
		command := fsm.Command{Op: fsm.OpCreate, Key: fsm.Key{Resource: "leases", Namespace: key[0], Name: key[1]}, UID: "u", Object: []byte("x")}
		_, err := store.Propose(t.Context(), command)
		require.NoError(t, err)
	}
	assert.Equal(t, []string{"x", "y"}, slices.Collect(newServer(t, store).namespaceNames(store.State(), "w")))
}

func TestASelectorOnTheNamespaceVisitsOnlyTheNamespacesThatMatch(t *testing.T) {
	d := openDoor(t)
	for _, name := range []string{"a", "a-b", "a0", "b"} {
		for i := range 3 {
			d.store.change(t, fsm.OpCreate, name, fmt.Sprint(i), nil)
		}
	}
	for text, namespaces := range map[string][]string{
		"metadata.namespace=a":                           {"a"},
		"metadata.namespace==a-b,metadata.name!=x":       {"a-b"},
		"metadata.namespace!=a":                          {"a-b", "a0", "b"},
		"metadata.namespace!=a-b,metadata.namespace!=b":  {"a", "a0"},
		"metadata.namespace=a,metadata.namespace!=a":     nil,
		"metadata.namespace=a/0":                         nil,
		"metadata.namespace!=,metadata.namespace!=other": {"a-b", "a", "a0", "b"},
	} {
		var want, visited, listed []string
		for _, name := range namespaces {
			want = append(want, name+"/0", name+"/1", name+"/2")
		}
		selected := leaseSelector(t, text)
		for object := range selected.candidates(d.store.State(), "") {
			visited = append(visited, object.Key.String())
		}
		assert.Equal(t, want, visited, text)

		for token, more := "", true; more; more = token != "" {
			page := d.listPage(t, allLeasesPath+"?limit=2&fieldSelector="+url.QueryEscape(text)+"&continue="+token)
			for _, item := range page.Items {
				listed = append(listed, item.Namespace+"/"+item.Name)
			}
			token = page.Continue
		}
		assert.Equal(t, want, listed, text)
	}
	assert.Equal(t, changefeed.Interest{Resource: "leases", Namespace: "a"}, leaseSelector(t, "metadata.namespace=a").watchedKeys())
}

func TestASelectorDoesNotReachBeyondTheNamespaceOfThePath(t *testing.T) {
	d := openDoor(t)
	d.store.change(t, fsm.OpCreate, "ns", "a", nil)
	d.store.change(t, fsm.OpCreate, "other", "a", nil)
	assert.Empty(t, d.listPage(t, leasesPath+"?fieldSelector=metadata.namespace%3Dother").Items)
	assert.Empty(t, d.listPage(t, leasesPath+"?fieldSelector=metadata.namespace%3Dother,metadata.name%3Da").Items)
}

func leaseSelector(t *testing.T, text string) *selector {
	selected := &selector{kind: ofLeases}
	require.NoError(t, selected.setSelectors(fields.ParseSelectorOrDie(text), nil, runtime.DefaultMetaV1FieldSelectorConversion))
	return selected
}
