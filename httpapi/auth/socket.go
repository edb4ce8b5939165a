package auth

import (
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"strings"
)

// Browsers cannot set the Authorization header of a websocket. As in kube-apiserver, they send the token as a subprotocol:
// tokenProtocol, then the token in base64url without padding. They must offer a second subprotocol, which the server can select.
const (
	protocols     = "Sec-Websocket-Protocol"
	tokenProtocol = "base64url.bearer.authorization.k8s.io."
)

// takeSocketToken returns the token among the subprotocols of a websocket, or "" if there is none. It removes the token from the
// header, since the response repeats a subprotocol of the header.
func takeSocketToken(header http.Header) (string, error) {
	if header[protocols] == nil || !strings.EqualFold(header.Get("Upgrade"), "websocket") {
		return "", nil
	}
	var tokens, others []string
	for protocol := range strings.SplitSeq(strings.Join(header[protocols], ","), ",") {
		protocol = strings.TrimSpace(protocol)
		if token, is := strings.CutPrefix(protocol, tokenProtocol); is {
			tokens = append(tokens, token)
		} else {
			others = append(others, protocol)
		}
	}
	if len(tokens) == 0 {
		return "", nil
	}
	header.Set(protocols, strings.Join(others, ","))
	token, err := base64.RawURLEncoding.DecodeString(tokens[0])
	switch {
	case len(tokens) > 1:
		err = errors.New("the WebSocket subprotocols contain more than one bearer token")
	case len(others) == 0:
		err = errors.New("a WebSocket subprotocol is required in addition to the bearer token")
	case err != nil:
		err = errors.New("the bearer token in the WebSocket subprotocols must be base64url-encoded without padding")
	}
	if err != nil {
		return "", fmt.Errorf("%w: %w", ErrUnknownToken, err)
	}
	return string(token), nil
}
