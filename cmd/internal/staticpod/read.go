package staticpod

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"

	"github.com/spf13/pflag"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/json"
	utilyaml "k8s.io/apimachinery/pkg/util/yaml"
	"sigs.k8s.io/yaml"

	"github.com/leasehold/leasehold/cmd/internal/settings"
	"github.com/leasehold/leasehold/cmd/internal/smallfile"
	"github.com/leasehold/leasehold/httpapi/textfile"
)

// Error is a problem with a manifest, or with a file that it names.
type Error struct {
	File string
	Err  error
}

func (e *Error) Error() string {
	text := fmt.Sprintf("static Pod manifest %s: %v", e.File, e.Err)
	if errors.Is(e.Err, fs.ErrPermission) {
		text += " (run the command as root)"
	}
	return text
}

func (e *Error) Unwrap() error { return e.Err }

func fromManifest(file string) (*Local, error) {
	if smallfile.Absent(file) {
		return nil, nil
	}
	local, err := readManifest(file)
	if err != nil {
		return local, &Error{file, err}
	}
	return local, nil
}

func readManifest(file string) (*Local, error) {
	if info, err := os.Stat(file); errors.Is(err, fs.ErrNotExist) {
		return nil, errors.New("a symbolic link to a file that does not exist")
	} else if err == nil && !info.Mode().IsRegular() { // a pipe would block
		return nil, errors.New("not a regular file")
	}
	data, err := smallfile.ReadUpTo(file, smallfile.BundleLimit) // the kubelet reads 10 MiB
	if err != nil {
		return nil, cmp.Or(errors.Unwrap(err), err) // without the path
	}
	pod, invalid := decode(data)
	unusable := errors.New("the Pod has no container")
	for i, container := range pod.Spec.Containers {
		local, err := fromSettings(func(flag string) string { return settingOf(container, flag) })
		if err == nil {
			local.file, local.args = file, slices.Concat(container.Command, container.Args)
			return local, cmp.Or(invalid, checkMounts(pod, container))
		}
		if i == 0 || container.Name == "leasehold" {
			unusable = fmt.Errorf("container %.63q: %w", container.Name, err)
		}
	}
	return nil, cmp.Or(invalid, unusable)
}

// decode parses as the kubelet's tryDecodeSinglePod does, without its validation. With an error, it returns what a lenient parser finds.
func decode(data []byte) (pod corev1.Pod, err error) {
	if _, err := textfile.YAML(data); errors.Is(err, textfile.ErrExpansion) {
		return pod, err
	}
	converted, err := utilyaml.ToJSON(data)
	if err == nil {
		err = json.Unmarshal(converted, &pod)
	}
	switch {
	case err != nil:
	case string(converted) == "null":
		err = errors.New("the file is empty")
	case pod.APIVersion != "v1" || pod.Kind != "Pod":
		err = fmt.Errorf("expected apiVersion v1 and kind Pod, found %.63q and %.63q", pod.APIVersion, pod.Kind)
	}
	if err != nil && yaml.Unmarshal(data, &pod) != nil {
		return corev1.Pod{}, err
	}
	return pod, err
}

// settingOf returns the value that serve gets for a flag, from the arguments or else from a variable, with $(NAME) expanded.
func settingOf(container corev1.Container, flag string) (value string) {
	variables := make(map[string]string)
	for _, variable := range container.Env {
		variables[variable.Name] = variable.Value
	}
	value = variables[settings.Variable(flag)]
	args := slices.Concat(container.Command, container.Args)
	for i, arg := range args {
		switch name, given, hasValue := strings.Cut(arg, "="); {
		case name != "--"+flag:
		case hasValue:
			value = given
		case flag == "shared-ca":
			value = "true"
		case i+1 < len(args):
			value = args[i+1]
		}
	}
	var references []string
	for name, text := range variables {
		if text != "" { // only the kubelet knows a valueFrom
			references = append(references, "$("+name+")", text)
		}
	}
	return strings.NewReplacer(references...).Replace(value)
}

// checkMounts detects most truncated files, because the volumes come last.
func checkMounts(pod corev1.Pod, container corev1.Container) error {
	if len(pod.Spec.Volumes) == 0 {
		return errors.New("the Pod has no volumes; the file may be truncated")
	}
	for _, mount := range container.VolumeMounts {
		if !slices.ContainsFunc(pod.Spec.Volumes, func(v corev1.Volume) bool { return v.Name == mount.Name }) {
			return fmt.Errorf("volume %.63q is mounted but not defined; the file may be truncated", mount.Name)
		}
	}
	return nil
}

// CheckFlags parses the manifest's arguments with the flags of serve. The image may have another version, so an error is only a hint.
func (l *Local) CheckFlags(serve *pflag.FlagSet) error {
	serve.Usage = func() {}
	return l.Explain(serve.ParseAll(l.args[slices.Index(l.args, "serve")+1:], func(flag *pflag.Flag, value string) error {
		if strings.Contains(value, "$(") {
			return nil
		}
		return serve.Set(flag.Name, value)
	}))
}

// Explain names the manifest in an error about one of its settings. l and err may be nil.
func (l *Local) Explain(err error) error {
	if l == nil || l.file == "" || err == nil {
		return err
	}
	return &Error{l.file, err}
}
