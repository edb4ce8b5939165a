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
		table.addExactly(path, uiFileEndpoint(file))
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

// maxUIFilesPerConn is how many UI files an anonymous client may fetch on one HTTP/2 connection. Any other response to such a client closes
// the connection. UI files are exempt because a browser fetches many at once, and gives up if closing connections keep rejecting them.
const maxUIFilesPerConn = 100

type uiFileCountKey struct{}

// withUIFileCount adds a counter of UI file requests to a connection's context.
func withUIFileCount(ctx context.Context) context.Context {
	return context.WithValue(ctx, uiFileCountKey{}, new(atomic.Int64))
}

// countUIFile counts a request for a UI file. It returns false for any other request, and once the connection reaches maxUIFilesPerConn.
func (q *request) countUIFile() bool {
	count, ok := q.context().Value(uiFileCountKey{}).(*atomic.Int64)
	return q.isUIFile && ok && count.Add(1) < maxUIFilesPerConn
}
