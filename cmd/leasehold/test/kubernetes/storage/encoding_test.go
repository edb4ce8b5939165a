package storage

import (
	"context"
	"errors"
	"sync/atomic"

	"k8s.io/apimachinery/pkg/api/apitesting"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	"k8s.io/apiserver/pkg/apis/example/install"
	examplev1 "k8s.io/apiserver/pkg/apis/example/v1"
	"k8s.io/apiserver/pkg/storage/etcd3"
	storagetesting "k8s.io/apiserver/pkg/storage/testing"
	"k8s.io/apiserver/pkg/storage/value"
)

// valuePrefix stands for encryption: the transformer puts it before each value.
const valuePrefix = "test!"

var errDamaged = errors.New("bits flipped")

// codec encodes Pods. A test can make its decoding fail.
type codec struct {
	runtime.Codec
	failing atomic.Bool
}

func newCodec() *codec {
	scheme := runtime.NewScheme()
	metav1.AddToGroupVersion(scheme, metav1.SchemeGroupVersion)
	install.Install(scheme)
	return &codec{Codec: apitesting.TestCodec(serializer.NewCodecFactory(scheme), examplev1.SchemeGroupVersion)}
}

func (c *codec) Decode(data []byte, defaults *schema.GroupVersionKind, into runtime.Object) (runtime.Object, *schema.GroupVersionKind, error) {
	if c.failing.Load() {
		return nil, nil, errDamaged
	}
	return c.Codec.Decode(data, defaults, into)
}

// transformer is a value.Transformer that a test can exchange, or make fail, while a store uses it.
type transformer struct {
	original *storagetesting.PrefixTransformer
	current  atomic.Pointer[value.Transformer]
	failing  atomic.Bool
}

func newTransformer() *transformer {
	t := &transformer{original: storagetesting.NewPrefixTransformer([]byte(valuePrefix), false)}
	t.use(t.original)
	return t
}

func (t *transformer) TransformToStorage(ctx context.Context, data []byte, key value.Context) ([]byte, error) {
	return (*t.current.Load()).TransformToStorage(ctx, data, key)
}

func (t *transformer) TransformFromStorage(ctx context.Context, data []byte, key value.Context) ([]byte, bool, error) {
	if t.failing.Load() {
		return nil, false, errDamaged
	}
	return (*t.current.Load()).TransformFromStorage(ctx, data, key)
}

func (t *transformer) UpdatePrefixTransformer(modify storagetesting.PrefixTransformerModifier) (revert func()) {
	return t.use(modify(storagetesting.NewPrefixTransformer([]byte(valuePrefix), false)))
}

func (t *transformer) UpdateTransformer(modify storagetesting.TransformerModifier) (revert func()) {
	return t.use(modify(*t.current.Load()))
}

func (t *transformer) use(next value.Transformer) (revert func()) {
	previous := t.current.Swap(&next)
	return func() { t.current.Store(previous) }
}

// corruptObjectError returns etcd3's error for a damaged value, whose type is not exported.
func corruptObjectError() error {
	var damaged transformer
	damaged.failing.Store(true)
	_, _, err := etcd3.WithCorruptObjErrorHandlingTransformer(&damaged).TransformFromStorage(context.Background(), nil, nil)
	return err
}
