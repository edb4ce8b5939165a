package pkidir

import (
	"errors"
	"io/fs"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/fileset"
	"github.com/leasehold/leasehold/httpapi/textfile"
)

const ignoreFile = ".gitignore"

// dirRules match the secrets in --dir, and the files that belong to one copy of it.
var dirRules = []string{"*.key", "*key.pem", "*.kubeconfig", "*.csv*", "*.sh", buildsFile}

// secretRules match the usual secrets elsewhere. Any other gets a rule of its own.
var secretRules = []string{"*.key", "*.kubeconfig", "*" + updateBundle, "*" + renewedBundle}

// patternCharacter matches what needs a backslash in a rule; see gitignore(5).
var patternCharacter = regexp.MustCompile(`[\\*?\[ ]`)

func matchesAny(rules []string, file string) bool {
	return slices.ContainsFunc(rules, func(rule string) bool {
		match, _ := filepath.Match(rule, filepath.Base(file)) // the rules are valid
		return match
	})
}

// IgnoreSecrets adds the rules that keep the secrets among the files out of git. A repository may be created later around dir and the
// files of init, so those always get rules. Other files get them only in a repository.
func IgnoreSecrets(out *fileset.Set, dir string, byInit bool) error {
	for _, file := range slices.Clone(out.Files) {
		parent, inDir := filepath.Dir(file.Path), relative(dir, file.Path)
		top, _, _ := strings.Cut(inDir, "/")
		var err error
		switch {
		case !file.Secret():
		case filepath.IsLocal(inDir) && matchesAny(dirRules, inDir):
			err = addRules(out, dir, dirRules)
		case top == configDir || top == recordDir: // they are private, but have no keys
		case !byInit && !inCheckout(parent), isIgnored(file.Path):
		case matchesAny(secretRules, file.Path):
			err = addRules(out, parent, secretRules)
		default:
			err = addRules(out, parent, []string{"/" + patternCharacter.ReplaceAllString(filepath.Base(file.Path), `\$0`)})
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func isIgnored(file string) bool {
	if !inCheckout(filepath.Dir(file)) {
		return false
	}
	_, err := runGit(filepath.Dir(file), "check-ignore", "--quiet", "--no-index", "--", filepath.Base(file))
	return err == nil // after a failure, one more rule does no harm
}

// addRules appends the rules that a directory's ignoreFile lacks.
func addRules(out *fileset.Set, dir string, rules []string) error {
	path := filepath.Join(dir, ignoreFile)
	data, err := out.Read(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	text, err := textfile.Text(data)
	if err != nil {
		return &fs.PathError{Op: "read", Path: path, Err: err}
	}
	present := strings.FieldsFunc(string(text), func(r rune) bool { return r == '\r' || r == '\n' })
	missing := slices.DeleteFunc(slices.Clone(rules), func(rule string) bool { return slices.Contains(present, rule) })
	if len(missing) == 0 {
		return nil
	}
	if len(text) > 0 && text[len(text)-1] != '\n' {
		text = append(text, '\n')
	}
	out.Put(path, append(text, strings.Join(missing, "\n")+"\n"...), 0o644)
	return nil
}
