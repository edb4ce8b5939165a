package httpapi

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"path"
	"strings"
	"unicode/utf8"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
)

// continueToken is the content of a list's continue token, in kube-apiserver's format. A token from one node is valid for the same list on any node.
type continueToken struct {
	Version  string `json:"v"`
	Revision int64  `json:"rv"`    // revision of the first page; -1 to continue at the latest revision
	Start    string `json:"start"` // lowest key that the next page may contain, without the namespace if the request's path has one

	// Remaining is the remainingItemCount of a page of namespaces, or 0. It is not part of kube-apiserver's format.
	Remaining int64 `json:"remaining,omitempty"`

	// RawStart replaces Start if that is not valid UTF-8, which a JSON string cannot hold. Earlier releases accepted such keys.
	RawStart []byte `json:"rawStart,omitempty"`
}

const (
	continueVersion          = "meta.k8s.io/v1"
	continueAtLatestRevision = -1
)

// encodeContinue returns a continue token for a list at revision. after is the last key (namespace/name) of the current page.
func encodeContinue(after, namespace string, revision int64) string {
	return newContinueToken(after, namespace, revision).encode()
}

func newContinueToken(after, namespace string, revision int64) continueToken {
	start := after
	if namespace != "" {
		start = strings.TrimPrefix(after, namespace+"/")
	}
	return continueToken{Version: continueVersion, Revision: revision, Start: start + "\x00"}
}

func (c continueToken) encode() string {
	if !utf8.ValidString(c.Start) {
		c.RawStart = []byte(c.Start)
	}
	token, err := json.Marshal(c)
	if err != nil {
		panic(err) // marshaling strings and an integer cannot fail
	}
	return base64.RawURLEncoding.EncodeToString(token)
}

func decodeContinue(token string) (c continueToken, err error) {
	data, err := base64.RawURLEncoding.DecodeString(token)
	if err == nil {
		err = json.Unmarshal(data, &c)
	}
	return c, err
}

// parseContinue decodes a token. It returns the key (namespace/name) after which the list continues, and the revision to read.
func parseContinue(token, namespace string) (after string, revision int64, err error) {
	c, err := decodeContinue(token)
	if err != nil {
		return "", 0, fmt.Errorf("continue key is not valid: %w", err)
	}
	if c.RawStart != nil {
		c.Start = string(c.RawStart)
	}
	switch {
	case c.Version != continueVersion:
		return "", 0, fmt.Errorf("continue key is not valid: server does not recognize this encoded version %s", c.Version)
	case c.Revision == 0:
		return "", 0, errors.New("continue key is not valid: incorrect encoded start resourceVersion (version meta.k8s.io/v1)")
	case c.Start == "":
		return "", 0, errors.New("continue key is not valid: encoded start key empty (version meta.k8s.io/v1)")
	}
	// Reject a start key with elements such as "..". It could escape the request's namespace and list objects that the user may not read.
	start := c.Start
	if !strings.HasPrefix(start, "/") {
		start = "/" + start
	}
	if path.Clean(start) != start {
		return "", 0, fmt.Errorf("continue key is not valid: %s", c.Start)
	}
	after = strings.TrimSuffix(start[1:], "\x00")
	if namespace != "" {
		after = namespace + "/" + after
	}
	return after, max(c.Revision, continueAtLatestRevision), nil
}

// kube-apiserver's messages for a resourceVersion that has been compacted.
const (
	expiredListMessage     = "The resourceVersion for the provided list is too old."
	expiredContinueMessage = "The provided continue parameter is too old to display a consistent list result. " +
		"You can start a new list without the continue parameter, or use the continue token in this response to retrieve the " +
		"remainder of the results. Continuing with the provided token results in an inconsistent list - objects that were " +
		"created, modified, or deleted between the time the first chunk was returned and now may show up in the list."
)

// expiredListError returns the error for a list at a compacted revision.
func expiredListError() error { return apierrors.NewResourceExpired(expiredListMessage) }

// expiredContinueError returns the error for a continue token with a compacted revision. It includes a token for the latest revision.
func expiredContinueError(after, namespace string) error {
	err := apierrors.NewResourceExpired(expiredContinueMessage)
	err.ErrStatus.Continue = encodeContinue(after, namespace, continueAtLatestRevision)
	return err
}
