package httpapi

import (
	"context"
	"net/http"
	"sync/atomic"

	"github.com/leasehold/leasehold/httpapi/ui"
)

// addPage registers the files of the page for browsers. They need no right, because a browser cannot send a token before it has them.
func addPage(t *routes) {
	for path, file := range ui.Files() {
		t.addExactly(path, pageFile(file))
	}
}

func pageFile(file ui.File) endpoint {
	return func(t target, r *http.Request, _ map[string]string) target {
		if r.Method != http.MethodGet && r.Method != http.MethodHead {
			return t.unsupported()
		}
		t.page = true
		t.answer = func(*request) (*response, error) {
			return &response{code: file.Code, document: file.Body, documentType: file.ContentType, header: file.Header}, nil
		}
		return t
	}
}

// maxPageFiles is how many files of the page a client without credentials gets on one HTTP/2 connection. Any other answer closes it at
// once. But a browser asks for many files at a time, and gives up on those that closing connections refuse repeatedly.
const maxPageFiles = 100

type pageFilesKey struct{}

// withPageFiles adds the count of these files to the context of a connection.
func withPageFiles(ctx context.Context) context.Context {
	return context.WithValue(ctx, pageFilesKey{}, new(atomic.Int64))
}

// countPageFile reports whether the request is for a file of the page, and its connection may ask for another one.
func (q *request) countPageFile() bool {
	count, ok := q.context().Value(pageFilesKey{}).(*atomic.Int64)
	return q.page && ok && count.Add(1) < maxPageFiles
}
