package httpapi

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	protobufserializer "k8s.io/apimachinery/pkg/runtime/serializer/protobuf"
	"k8s.io/client-go/metadata"
	"k8s.io/client-go/metadata/metadatainformer"
	"k8s.io/client-go/tools/cache"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/kinds/namespace"
)

const namespacesPath = "/api/v1/namespaces"

func TestNamespaceComesWithItsFirstObjectAndGoesWithItsLast(t *testing.T) {
	d := openDoor(t)
	first := d.store.change(t, fsm.OpCreate, "old", "a", nil)
	f := d.follow(t, namespacesPath+"?watch=true")
	for _, name := range []string{"default", "kube-node-lease", "kube-public", "kube-system", "old"} {
		assert.Equal(t, fmt.Sprintf("ADDED /%s %d", name, first), f.next().String())
	}
	d.store.change(t, fsm.OpCreate, "old", "b", nil)
	d.store.change(t, fsm.OpCreate, "kube-system", "a", nil)
	d.store.change(t, fsm.OpDelete, "kube-system", "a", nil)
	made := d.store.change(t, fsm.OpCreate, "new", "a", nil)
	d.store.change(t, fsm.OpUpdate, "new", "a", nil)
	event := f.next()
	assert.Equal(t, fmt.Sprintf("ADDED /new %d", made), event.String())
	assert.Equal(t, map[string]string{corev1.LabelMetadataName: "new"}, event.meta.Labels)
	assert.Contains(t, string(event.Object), `"status":{"phase":"Active"}`)
	d.store.change(t, fsm.OpDelete, "old", "a", nil)
	gone := d.store.change(t, fsm.OpDelete, "old", "b", nil)
	assert.Equal(t, fmt.Sprintf("DELETED /old %d", gone), f.next().String())
}

func TestNamespaceThatIsMadeIsOneThroughoutAWatch(t *testing.T) {
	d := openDoor(t)
	f := d.follow(t, namespacesPath+"?watch=true&fieldSelector=status.phase%3DActive,metadata.name!%3Ddefault")
	for range 3 {
		f.next()
	}
	first := d.store.change(t, fsm.OpCreate, "ns", "a", nil)
	require.Equal(t, fmt.Sprintf("ADDED /ns %d", first), f.next().String())
	require.Equal(t, 201, d.do(t, "POST", namespacesPath, `{"metadata":{"name":"ns"}}`).StatusCode)
	event := f.next()
	assert.Equal(t, fmt.Sprintf("MODIFIED /ns %d", first+1), event.String())
	assert.NotContains(t, string(event.Object), `"creationTimestamp":null`)
	d.store.change(t, fsm.OpCreate, "ns", "b", nil)
	d.store.change(t, fsm.OpDelete, "ns", "a", nil)
	d.store.change(t, fsm.OpDelete, "ns", "b", nil)
	require.Equal(t, 201, d.do(t, "POST", namespacesPath, `{"metadata":{"name":"other"}}`).StatusCode)
	assert.Equal(t, fmt.Sprintf("ADDED /other %d", first+5), f.next().String(), "what is in one that was made makes no difference")
	require.Equal(t, 200, d.do(t, "DELETE", namespacesPath+"/ns", "").StatusCode)
	assert.Equal(t, fmt.Sprintf("DELETED /ns %d", first+6), f.next().String(), "it left the selector")

	all := d.follow(t, fmt.Sprintf("%s?watch=true&resourceVersion=%d", namespacesPath, first+6))
	lease := d.store.change(t, fsm.OpCreate, "ns", "late", nil)
	require.Equal(t, 200, d.do(t, "PUT", namespacesPath+"/ns/finalize", `{"metadata":{"name":"ns"}}`).StatusCode)
	assert.Equal(t, fmt.Sprintf("DELETED /ns %d", lease), all.next().String())
	assert.Equal(t, fmt.Sprintf("ADDED /ns %d", lease+1), all.next().String(), "something is in it")
}

func TestANamespaceThatNobodyMadeIsDeletedByTheVersionInWhichItWasSeen(t *testing.T) {
	d := openDoor(t)
	seen := d.store.change(t, fsm.OpCreate, "ns", "a", nil)
	d.store.change(t, fsm.OpCreate, "other", "a", nil)
	body := fmt.Sprintf(`{"preconditions":{"resourceVersion":"%d"}}`, seen)
	assert.Equal(t, 200, d.do(t, "DELETE", namespacesPath+"/ns", body).StatusCode)
	assert.Equal(t, 409, d.do(t, "DELETE", namespacesPath+"/ns", body).StatusCode, "the delete has made it")
}

func TestAMethodInLowerCaseDeletesNoNamespace(t *testing.T) {
	d := openDoor(t)
	d.store.change(t, fsm.OpCreate, "ns", "a", nil)
	assert.Equal(t, 405, d.do(t, "delete", namespacesPath+"/ns", "").StatusCode)
	assert.Equal(t, 200, d.do(t, "GET", leasesPath+"/a", "").StatusCode)
}

// The events of a watch must reproduce the list of namespaces at every revision, wherever the watch begins.
func TestWatchOfNamespacesAgreesWithTheirLists(t *testing.T) {
	d := openDoor(t)
	random := rand.New(rand.NewPCG(1, 2))
	there := map[string]bool{}
	churn := func(times int) (last uint64) {
		for range times {
			namespace, name := fmt.Sprintf("ns-%d", random.IntN(4)), fmt.Sprintf("l%d", random.IntN(2))
			if random.IntN(4) == 0 {
				last = d.toggle(t, namespace)
				continue
			}
			op := fsm.OpCreate
			if there[namespace+name] {
				op = fsm.OpDelete
			}
			there[namespace+name] = !there[namespace+name]
			last = d.store.change(t, op, namespace, name, nil)
		}
		return last
	}
	s := newServer(t, d.store)
	begin := churn(50)
	churn(50)
	var followers []*follower
	for i := range uint64(10) {
		followers = append(followers, d.follow(t, fmt.Sprintf("%s?watch=true&resourceVersion=%d", namespacesPath, begin+i)))
	}
	churn(100)
	// One more change, so that the last event is known.
	last := d.store.change(t, fsm.OpCreate, "the-last", "a", nil)

	names := func(revision uint64) []string {
		at, err := d.store.History().At(revision)
		require.NoError(t, err)
		return slices.Collect(s.namespaceNames(at, ""))
	}
	for i, f := range followers {
		revision := begin + uint64(i)
		picture := names(revision)
		for revision < last {
			event := f.next()
			var err error
			revision, err = strconv.ParseUint(event.meta.ResourceVersion, 10, 64)
			require.NoError(t, err)
			if event.Type == "MODIFIED" {
				require.Contains(t, picture, event.meta.Name)
			} else if event.Type == "ADDED" {
				require.NotContains(t, picture, event.meta.Name)
				picture = append(picture, event.meta.Name)
				slices.Sort(picture)
			} else {
				require.Contains(t, picture, event.meta.Name)
				picture = slices.DeleteFunc(picture, func(name string) bool { return name == event.meta.Name })
				if slices.Contains(names(revision+1), event.meta.Name) {
					continue // the stored namespace is deleted, and the next event adds the implied one
				}
			}
			require.Equal(t, names(revision), picture, "%v", event)
		}
	}
}

func TestPartsOfNamespacesAreCountedApart(t *testing.T) {
	d := openDoor(t)
	require.Equal(t, 200, d.do(t, "GET", namespacesPath+"/default/status", "").StatusCode)
	assert.Len(t, metricsOf(t, d, `apiserver_request_total{code="200",component="apiserver",dry_run="",group="",resource="namespaces",scope="resource",subresource="status"`), 1)
}

// toggle creates a namespace, or removes its object even if it is not empty, and returns the revision.
func (d *door) toggle(t *testing.T, name string) (revision uint64) {
	t.Helper()
	if made := d.store.State().Get(namespace.Key(name)); made != nil {
		result, err := d.store.Propose(t.Context(), fsm.Command{Op: fsm.OpDelete, Key: made.Key})
		require.NoError(t, err)
		return result.Revision
	}
	require.Equal(t, 201, d.do(t, "POST", namespacesPath, `{"metadata":{"name":"`+name+`"}}`).StatusCode)
	return d.store.State().Revision()
}

func TestWatchOfNamespacesTakesTheOptionsOfAny(t *testing.T) {
	d := openDoor(t)
	f := d.follow(t, namespacesPath+"?watch=true&sendInitialEvents=true&resourceVersionMatch=NotOlderThan&allowWatchBookmarks=true&fieldSelector=metadata.name%3Dns")
	mark := f.next()
	assert.Equal(t, "BOOKMARK / 1000", mark.String())
	assert.Equal(t, "true", mark.meta.Annotations["k8s.io/initial-events-end"])
	d.store.change(t, fsm.OpCreate, "other", "a", nil)
	made := d.store.change(t, fsm.OpCreate, "ns", "a", nil)
	for event := f.next(); ; event = f.next() {
		if event.Type != "BOOKMARK" {
			assert.Equal(t, fmt.Sprintf("ADDED /ns %d", made), event.String())
			break
		}
	}

	f = d.follow(t, "/api/v1/watch/namespaces/ns", "Accept", "application/json;as=Table;v=v1;g=meta.k8s.io")
	assert.Contains(t, string(f.next().Object), `"columnDefinitions":[{"name":"Name"`)
	d.store.change(t, fsm.OpDelete, "ns", "a", nil)
	event := f.next()
	assert.Equal(t, "DELETED", event.Type)
	assert.Contains(t, string(event.Object), `"columnDefinitions":null,"rows":[{"cells":["ns","Active",`)

	f = d.follow(t, namespacesPath+"?watch=true&resourceVersion=1")
	assert.Contains(t, string(f.next().Object), `"reason":"Expired"`)
	f.ends()
	f = d.follow(t, namespacesPath+"?watch=true&resourceVersion=0&timeoutSeconds=1")
	assert.Equal(t, "ADDED /default "+strconv.FormatUint(made+1, 10), f.next().String())
	for range 4 {
		f.next()
	}
	f.ends()
}

func TestClientsOfProtobufKnowNamespaces(t *testing.T) {
	d := openDoor(t)
	d.store.change(t, fsm.OpCreate, "ns", "a", nil)
	scheme := runtime.NewScheme()
	require.NoError(t, corev1.AddToScheme(scheme))
	got := d.do(t, "GET", namespacesPath, "", "Accept", asProtobuf)
	list, _, err := protobufserializer.NewSerializer(scheme, scheme).Decode([]byte(got.body), nil, nil)
	require.NoError(t, err)
	assert.Equal(t, "ns", list.(*corev1.NamespaceList).Items[4].Name)

	client, err := metadata.NewForConfig(d.clientConfig(asProtobuf))
	require.NoError(t, err)
	informers := metadatainformer.NewSharedInformerFactory(client, 0)
	informer := informers.ForResource(corev1.SchemeGroupVersion.WithResource("namespaces")).Informer()
	came, went := make(chan string, 100), make(chan string, 100)
	_, err = informer.AddEventHandler(cache.ResourceEventHandlerFuncs{
		AddFunc:    func(o any) { came <- o.(metav1.Object).GetName() },
		DeleteFunc: func(o any) { went <- o.(metav1.Object).GetName() },
	})
	require.NoError(t, err)
	stop := make(chan struct{})
	informers.Start(stop)
	defer informers.Shutdown()
	defer close(stop)
	var known []string
	for range 5 {
		known = append(known, <-came)
	}
	assert.ElementsMatch(t, append([]string{"ns"}, namespace.Founding...), known)
	d.store.change(t, fsm.OpCreate, "new", "a", nil)
	assert.Equal(t, "new", <-came)
	d.store.change(t, fsm.OpDelete, "ns", "a", nil)
	assert.Equal(t, "ns", <-went)
}

func BenchmarkNamespacesOfManyLeases(b *testing.B) {
	store := newOneNode(b)
	for i := range 100_000 {
		key := fsm.Key{Resource: "leases", Namespace: fmt.Sprintf("ns-%d", i%20), Name: fmt.Sprintf("node-%d", i)}
		_, err := store.Propose(b.Context(), fsm.Command{Op: fsm.OpCreate, Key: key, UID: "u", Object: []byte("x")})
		require.NoError(b, err)
	}
	s, state := newServer(b, store), store.State()
	b.ReportAllocs()
	for b.Loop() {
		require.Len(b, slices.Collect(s.namespaceNames(state, "")), 24)
	}
}
