package chart

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"helm.sh/helm/v4/pkg/chart/common"
	"helm.sh/helm/v4/pkg/chart/common/util"
	"helm.sh/helm/v4/pkg/chart/v2/loader"
	"helm.sh/helm/v4/pkg/engine"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/dynamic"
	"sigs.k8s.io/yaml"
)

const (
	repository  = "../../../.."
	namespace   = "locks"
	name        = "east-leasehold" // of the objects of the release east
	preUpgrade  = "pre-upgrade"
	certManager = "certificates: {source: cert-manager}"
	restoring   = "restore: {enabled: true, volume: {secret: {secretName: backup}}}"
)

type objects []unstructured.Unstructured

// render returns the objects for files of values, of which later ones win.
func render(t *testing.T, values ...string) objects {
	all, err := renderIn(t, nil, values...)
	require.NoError(t, err)
	return all
}

func renderIn(t *testing.T, cluster existing, values ...string) (all objects, err error) {
	chart, err := loader.Load(repository + "/docs/deploy/chart")
	require.NoError(t, err)
	merged, err := loader.LoadValues(strings.NewReader(strings.Join(values, "\n---\n")))
	require.NoError(t, err)
	top, err := util.ToRenderValues(chart, merged, common.ReleaseOptions{Name: "east", Namespace: namespace, Revision: 1}, nil)
	if err != nil {
		return nil, err
	}
	files, err := engine.RenderWithClientProvider(chart, top, cluster)
	for _, file := range slices.Sorted(maps.Keys(files)) {
		if strings.HasSuffix(file, ".yaml") {
			all = append(all, parse(t, files[file])...)
		}
	}
	return all, err
}

func parse(t *testing.T, text string) (all objects) {
	for document := range strings.SplitSeq(text, "\n---\n") {
		var object unstructured.Unstructured
		require.NoError(t, yaml.UnmarshalStrict([]byte(document), &object.Object), document)
		if object.Object != nil {
			all = append(all, object)
		}
	}
	return all
}

func ofKind[T any](t *testing.T, all objects, kind string) (found []T) {
	for _, object := range all {
		if object.GetKind() == kind {
			data, err := object.MarshalJSON()
			require.NoError(t, err)
			var typed T
			require.NoError(t, yaml.Unmarshal(data, &typed))
			found = append(found, typed)
		}
	}
	return found
}

func isHook(object unstructured.Unstructured) bool {
	return object.GetAnnotations()["helm.sh/hook"] != ""
}

// hooks returns the objects of the hooks for an event.
func hooks(all objects, event string) objects {
	return slices.DeleteFunc(slices.Clone(all), func(object unstructured.Unstructured) bool {
		return !strings.Contains(object.GetAnnotations()["helm.sh/hook"], event)
	})
}

func only[T any](t *testing.T, all objects, kind string) T {
	found := ofKind[T](t, all, kind)
	require.Len(t, found, 1, kind)
	return found[0]
}

// existing holds, in YAML, the object that the function lookup finds for each KIND, or KIND/NAME.
type existing map[string]string

func (e existing) GetClientFor(_, kind string) (dynamic.NamespaceableResourceInterface, bool, error) {
	return existingObject{all: e, kind: kind}, false, nil
}

type existingObject struct {
	dynamic.NamespaceableResourceInterface
	all  existing
	kind string
}

// List takes the items from the entry KINDList.
func (o existingObject) List(context.Context, metav1.ListOptions) (*unstructured.UnstructuredList, error) {
	var items []map[string]any
	err := yaml.Unmarshal([]byte(o.all[o.kind+"List"]), &items)
	list := new(unstructured.UnstructuredList)
	for _, item := range items {
		list.Items = append(list.Items, unstructured.Unstructured{Object: item})
	}
	return list, err
}

func (o existingObject) Get(_ context.Context, name string, _ metav1.GetOptions, _ ...string) (*unstructured.Unstructured, error) {
	text := cmp.Or(o.all[o.kind+"/"+name], o.all[o.kind])
	if text == "" {
		return nil, apierrors.NewNotFound(schema.GroupResource{}, name)
	}
	object := new(unstructured.Unstructured)
	return object, yaml.Unmarshal([]byte(text), &object.Object)
}
