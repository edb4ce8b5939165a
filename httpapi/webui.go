package httpapi

import (
	"context"
	"net/http"
	"sync/atomic"

	"github.com/leasehold/leasehold/httpapi/ui"
)

// addUI registers the web UI's static files. They need no permission, because a browser cannot send a token until it has loaded the UI.
func addUI(table *routes) {
	for path, file := range ui.Files() {
		table.addWithoutSlash(path, uiFileEndpoint(file))
	}
}

func uiFileEndpoint(file ui.File) endpoint {
	return func(info requestInfo, r *http.Request, _ map[string]string) requestInfo {
		if r.Method != http.MethodGet && r.Method != http.MethodHead {
			return info.methodNotAllowed()
		}
		info.isUIFile = true
		info.handler = func(*request) (*response, error) {
			return &response{code: file.Code, document: file.Body, documentType: file.ContentType, header: file.Header}, nil
		}
		return info
	}
}

// maxUIFilesPerConn is how many web UI files an anonymous client may fetch on one HTTP/2 connection. Normally the server closes an
// anonymous client's connection after one response, but a browser fetches many files at once and would fail to load the UI.
const maxUIFilesPerConn = 100

type uiFileCountKey struct{}

// withUIFileCount adds a counter of UI file requests to a connection's context.
func withUIFileCount(ctx context.Context) context.Context {
	return context.WithValue(ctx, uiFileCountKey{}, new(atomic.Int64))
}

// withinUIFileLimit reports whether q is for a web UI file and its connection is still below maxUIFilesPerConn. Each call for a UI file adds to that count.
func (q *request) withinUIFileLimit() bool {
	count, ok := q.context().Value(uiFileCountKey{}).(*atomic.Int64)
	return q.isUIFile && ok && count.Add(1) < maxUIFilesPerConn
}
