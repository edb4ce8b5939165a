package fieldmanager

import (
	"fmt"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/yaml"

	"github.com/leasehold/leasehold/httpapi/media"
)

// decode reads an applied configuration. It ignores all YAML documents after the first.
func decode(body []byte, encoding media.Encoding) (*unstructured.Unstructured, error) {
	config := &unstructured.Unstructured{Object: map[string]any{}}
	unmarshal := media.UnmarshalCBOR
	if encoding != media.CBOR {
		unmarshal = func(body []byte, into any) error { return yaml.Unmarshal(body, into) }
	}
	if err := unmarshal(body, &config.Object); err != nil {
		if encoding != media.CBOR {
			if _, err := yaml.ToJSON(body); err != nil {
				return nil, malformed(fmt.Sprintf("error encoding patch: %v", err))
			}
		}
		return nil, malformed(fmt.Sprintf("error decoding patch: %v", err))
	}
	return config, nil
}

// repeatedKeys returns a warning if a map in YAML has a duplicate key, or an error under Strict. Empty means Warn. CBOR with a
// duplicate key cannot be decoded at all.
func repeatedKeys(body []byte, encoding media.Encoding, fieldValidation string) (warnings []string, err error) {
	if encoding == media.CBOR || fieldValidation == metav1.FieldValidationIgnore {
		return nil, nil
	}
	err = yaml.UnmarshalStrict(body, &map[string]any{})
	switch {
	case err == nil:
		return nil, nil
	case fieldValidation == metav1.FieldValidationStrict:
		return nil, malformed(fmt.Sprintf("error strict decoding patch: %v", err))
	}
	return []string{err.Error()}, nil
}
