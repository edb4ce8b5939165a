package jwt

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"sync"

	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	"k8s.io/apimachinery/pkg/util/validation/field"
	"k8s.io/apiserver/pkg/apis/apiserver"
	"k8s.io/apiserver/pkg/apis/apiserver/install"
	"k8s.io/apiserver/pkg/apis/apiserver/validation"
	"k8s.io/apiserver/pkg/authentication/cel"

	"github.com/leasehold/leasehold/httpapi/textfile"
)

// Config is an AuthenticationConfiguration, with the keys of the issuers whose keys are in files.
type Config struct {
	*apiserver.AuthenticationConfiguration
	keys map[string]*keySet // by the issuer's URL
}

// compiler is shared, since a CEL environment takes long to make. It is made on first use, since most nodes never need it.
var compiler = sync.OnceValue(cel.NewDefaultCompiler)

var decoder = sync.OnceValue(func() runtime.Decoder {
	scheme := runtime.NewScheme()
	install.Install(scheme)
	return serializer.NewCodecFactory(scheme, serializer.EnableStrict).UniversalDecoder(apiserver.SchemeGroupVersion)
})

// KeysError is a fault of the key set of one issuer.
type KeysError struct {
	Issuer string // its URL
	Err    error
}

func (e *KeysError) Error() string { return fmt.Sprintf("JWT signing keys of %s: %s", e.Issuer, e.Err) }

func (e *KeysError) Unwrap() error { return e.Err }

// Parse reads an AuthenticationConfiguration of any version that Kubernetes 1.37 reads, and JSON Web Key Sets by the URL of their
// issuer. An error names the line or the field; one of a key set is a *KeysError.
func Parse(data []byte, keys map[string][]byte) (*Config, error) {
	text, err := onlyDocument(data)
	if err != nil {
		return nil, err
	}
	if err := checkSaysSomething(text); err != nil {
		return nil, err
	}
	object, kind, err := decoder().Decode(text, nil, nil)
	if mistaken := (*json.UnmarshalTypeError)(nil); errors.As(err, &mistaken) {
		return nil, fmt.Errorf("%s: must be a %s, got %s", mistaken.Field, inYAML(mistaken.Type.Kind()), mistaken.Value)
	}
	if runtime.IsNotRegisteredError(err) && kind != nil {
		return nil, fmt.Errorf("got kind %q and apiVersion %q; expected AuthenticationConfiguration and apiserver.config.k8s.io/v1", kind.Kind, kind.GroupVersion())
	}
	if err != nil {
		return nil, err
	}
	file, ok := object.(*apiserver.AuthenticationConfiguration)
	if !ok {
		return nil, fmt.Errorf("the file contains a %T, not an AuthenticationConfiguration", object)
	}
	if err := checkFilledIn(file.JWT); err != nil {
		return nil, err
	}
	if err := validation.ValidateAuthenticationConfiguration(compiler(), file, nil).ToAggregate(); err != nil {
		return nil, err
	}
	c := &Config{AuthenticationConfiguration: file, keys: make(map[string]*keySet)}
	for i, issuer := range file.JWT {
		path := field.NewPath("jwt").Index(i).Child("issuer")
		if issuer.Issuer.EgressSelectorType != "" {
			return nil, field.Forbidden(path.Child("egressSelectorType"), "egress selectors are not supported")
		}
		jwks, given := keys[issuer.Issuer.URL]
		if !given {
			continue
		}
		if issuer.Issuer.DiscoveryURL != "" {
			return nil, field.Forbidden(path.Child("discoveryURL"), "must not be set, because the keys of this issuer come from --jwks-file")
		}
		set, err := readKeys(jwks)
		if err != nil {
			return nil, &KeysError{issuer.Issuer.URL, err}
		}
		c.keys[issuer.Issuer.URL] = set
	}
	for _, url := range slices.Sorted(maps.Keys(keys)) {
		if c.keys[url] == nil {
			return nil, &KeysError{url, errors.New("this URL does not match any jwt[].issuer.url")}
		}
	}
	return c, nil
}

// inYAML returns the YAML name of a kind of Go type.
func inYAML(kind reflect.Kind) string {
	switch kind {
	case reflect.Slice:
		return "list"
	case reflect.Struct, reflect.Map:
		return "map"
	}
	return kind.String()
}

// ErrEmpty means that a file has no content. A script that failed may leave such a file.
var ErrEmpty = errors.New("the file is empty, or contains only whitespace and comments")

// onlyDocument returns, in JSON, the one document that a file has.
func onlyDocument(data []byte) ([]byte, error) {
	documents, err := textfile.Documents(data)
	switch {
	case err != nil:
		return nil, err
	case len(documents) == 0:
		return nil, ErrEmpty
	case len(documents) > 1:
		return nil, fmt.Errorf("line %d: found a second document, but only one is allowed", documents[1].Line)
	}
	return documents[0].JSON, nil
}

// checkSaysSomething rejects a configuration whose jwt has no value, as a template without values produces. It accepts an empty
// list, which must have been written on purpose.
func checkSaysSomething(text []byte) error {
	var file struct {
		Kind           string
		JWT, Anonymous any
	}
	if json.Unmarshal(text, &file) == nil && file.Kind == "AuthenticationConfiguration" && file.JWT == nil && file.Anonymous == nil {
		return errors.New("the file lists no issuer: to accept no JWTs, write \"jwt: []\"")
	}
	return nil
}

func readKeys(data []byte) (*keySet, error) {
	text, err := onlyDocument(data)
	if err != nil {
		return nil, err
	}
	return parseKeys(text)
}
