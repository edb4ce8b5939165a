package kubernetes

import (
	"errors"
	"fmt"
	"io"
	"maps"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	utilyaml "k8s.io/apimachinery/pkg/util/yaml"
	"sigs.k8s.io/yaml"

	"github.com/leasehold/leasehold/cmd/internal/smallfile"
	"github.com/leasehold/leasehold/httpapi/textfile"
)

var errNoKubeadmConfig = errors.New("the input has no ClusterConfiguration; pipe in the output of: kubectl -n kube-system get configmap kubeadm-config -o yaml")

// editKubeadmConfig returns the ConfigMap kubeadm-config with these flags of kube-apiserver. The resourceVersion stays, so kubectl replace
// fails if somebody else has changed the ConfigMap since. notes holds its annotations while the flags are edited.
func editKubeadmConfig(input io.Reader, flags []listFlag, notes map[string]string) (string, error) {
	text, err := smallfile.Receive("standard input", input, smallfile.Limit)
	if err != nil {
		return "", err
	}
	var configMap, config map[string]any
	if err := decodeObject(text, &configMap); err != nil {
		return "", fmt.Errorf("%w: %w", errNoKubeadmConfig, err)
	}
	inner, _, _ := unstructured.NestedString(configMap, "data", "ClusterConfiguration")
	if err := decodeObject([]byte(inner), &config); err != nil {
		return "", fmt.Errorf("ClusterConfiguration: %w", err)
	}
	if config["kind"] != "ClusterConfiguration" {
		return "", errNoKubeadmConfig
	}
	object := unstructured.Unstructured{Object: configMap}
	maps.Copy(notes, object.GetAnnotations())
	if err := setFlags(config, flags); err != nil {
		return "", fmt.Errorf("ClusterConfiguration: %w", err)
	}
	if object.SetAnnotations(nil); len(notes) > 0 {
		object.SetAnnotations(notes)
	}
	if text, err = yaml.Marshal(config); err != nil {
		return "", err
	}
	if err := unstructured.SetNestedField(configMap, string(text), "data", "ClusterConfiguration"); err != nil {
		return "", err
	}
	text, err = yaml.Marshal(configMap)
	return string(text), err
}

// decodeObject decodes the only document of a text. It leaves object unchanged if the text is empty.
func decodeObject(text []byte, object *map[string]any) error {
	documents, err := textfile.Documents(text)
	if err != nil || len(documents) == 0 {
		return err
	}
	if len(documents) > 1 {
		return fmt.Errorf("line %d: found a second document, but only one is allowed", documents[1].Line)
	}
	return utilyaml.Unmarshal(documents[0].JSON, object)
}

// setFlags edits apiServer.extraArgs, which is a map in v1beta3 and a list since v1beta4.
func setFlags(config map[string]any, flags []listFlag) (err error) {
	if config["apiServer"] == nil {
		config["apiServer"] = map[string]any{}
	}
	apiServer, ok := config["apiServer"].(map[string]any)
	if !ok {
		return errors.New("apiServer must be an object")
	}
	args := apiServer["extraArgs"]
	asMap, isMap := args.(map[string]any)
	asList, isList := args.([]any)
	switch old := config["apiVersion"] == "kubeadm.k8s.io/v1beta3"; {
	case old && (isMap || args == nil):
		apiServer["extraArgs"], err = setInMap(asMap, flags)
	case !old && (isList || args == nil):
		apiServer["extraArgs"], err = setInList(asList, flags)
	default:
		return fmt.Errorf("apiServer.extraArgs has the wrong format for apiVersion %v", config["apiVersion"])
	}
	return err
}

func setInMap(args map[string]any, flags []listFlag) (map[string]any, error) {
	if args == nil {
		args = map[string]any{}
	}
	for _, flag := range flags {
		current, _ := args[flag.name].(string)
		value, err := flag.merge(current)
		if err != nil {
			return nil, err
		}
		if args[flag.name] = value; value == "" {
			delete(args, flag.name)
		}
	}
	return args, nil
}

// setInList joins the values of a flag that is repeated, as kube-apiserver does.
func setInList(args []any, flags []listFlag) ([]any, error) {
	for _, flag := range flags {
		next, current := []any{}, []string{}
		for _, arg := range args {
			if fields, _ := arg.(map[string]any); fields["name"] == flag.name {
				value, _ := fields["value"].(string)
				current = append(current, value)
			} else {
				next = append(next, arg)
			}
		}
		value, err := flag.merge(current...)
		if err != nil {
			return nil, err
		}
		if value != "" {
			next = append(next, map[string]any{"name": flag.name, "value": value})
		}
		args = next
	}
	return args, nil
}
