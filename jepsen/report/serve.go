package report

import (
	"bytes"
	"cmp"
	"context"
	_ "embed" // for the page
	"errors"
	"fmt"
	"html/template"
	"io/fs"
	"net"
	"net/http"
	"net/netip"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"
)

//go:embed runs.html
var runsText string

const (
	defaultAddress = "127.0.0.1:8750"
	runsOnPage     = 200
	linesAround    = 40
)

// Serve shows the runs of a store in a browser until ctx ends. It listens on loopback unless addr names another host. It has no access
// control. ready, which may be nil, is called with the URL of the page.
func Serve(ctx context.Context, store, addr string, ready func(url string)) error {
	host, port, err := net.SplitHostPort(cmp.Or(addr, defaultAddress))
	if err != nil {
		return fmt.Errorf("failed to serve the reports: %w", err)
	}
	host = cmp.Or(host, "127.0.0.1")
	root, err := os.OpenRoot(store)
	if err != nil {
		return fmt.Errorf("failed to serve the reports: %w", err)
	}
	defer root.Close()
	listener, err := net.Listen("tcp", net.JoinHostPort(host, port))
	if err != nil {
		return fmt.Errorf("failed to serve the reports: %w", err)
	}
	handler := Handler(root)
	if isLoopback(host) {
		handler = loopbackOnly(handler)
	}
	server := &http.Server{Handler: handler, ReadHeaderTimeout: 10 * time.Second, IdleTimeout: time.Minute}
	if ready != nil {
		ready("http://" + listener.Addr().String() + "/")
	}
	defer context.AfterFunc(ctx, func() { _ = server.Close() })() // a browser can repeat a request that this breaks off
	if err := server.Serve(listener); !errors.Is(err, http.ErrServerClosed) {
		return fmt.Errorf("failed to serve the reports: %w", err)
	}
	return nil
}

func isLoopback(host string) bool {
	if host == "localhost" {
		return true
	}
	ip, err := netip.ParseAddr(strings.Trim(host, "[]"))
	return err == nil && ip.IsLoopback()
}

// loopbackOnly refuses requests for another host name. Otherwise another site could read the runs by pointing its own name at this machine.
func loopbackOnly(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		host := r.Host
		if name, _, err := net.SplitHostPort(host); err == nil {
			host = name
		}
		if !isLoopback(host) {
			http.Error(w, "the Host header must be localhost or a loopback address", http.StatusForbidden)
			return
		}
		next.ServeHTTP(w, r)
	})
}

// Handler serves the list of a store's runs, and the files in their folders. It serves no secrets of a cluster, no name that begins with a
// dot, and nothing outside of root, not even through a link.
func Handler(root *os.Root) http.Handler {
	b := &browser{files: root.FS()}
	mux := http.NewServeMux()
	mux.HandleFunc("GET /{$}", b.list)
	mux.HandleFunc("GET /runs/{path...}", b.file)
	// Browsers ask for it, and log an error if it is missing.
	mux.HandleFunc("GET /favicon.ico", func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusNoContent) })
	return mux
}

type browser struct {
	files fs.FS
}

// row is one run in the list.
type row struct {
	Folder string
	Results
}

// list shows the runs, the newest first. The query may choose a verdict.
func (b *browser) list(w http.ResponseWriter, r *http.Request) {
	rows, err := b.runs()
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	counts := make(map[string]int)
	for i := range rows {
		counts[string(rows[i].Verdict)]++
	}
	all := len(rows)
	wanted := r.FormValue("verdict")
	if wanted != "" {
		rows = slices.DeleteFunc(rows, func(one row) bool { return string(one.Verdict) != wanted })
	}
	from, err := strconv.Atoi(cmp.Or(r.FormValue("from"), "0"))
	if err != nil || from < 0 {
		http.Error(w, "the from parameter must be a non-negative integer", http.StatusBadRequest)
		return
	}
	from = min(from, len(rows))
	to := min(from+runsOnPage, len(rows))
	b.render(w, map[string]any{"Rows": rows[from:to], "Counts": counts, "All": all, "Verdict": wanted, "From": from, "To": to, "Of": len(rows)})
}

func (b *browser) render(w http.ResponseWriter, data any) {
	var out bytes.Buffer
	if err := template.Must(template.New("runs").Funcs(templateFuncs).Parse(runsText)).Execute(&out, data); err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	secure(w, "text/html; charset=utf-8", false)
	_, _ = w.Write(out.Bytes())
}

// runs returns all folders with results or a history, the newest first.
func (b *browser) runs() ([]row, error) {
	folders, err := fs.ReadDir(b.files, ".")
	if err != nil {
		return nil, err
	}
	var rows []row
	for _, folder := range folders {
		if !folder.IsDir() || private(folder.Name()) {
			continue
		}
		one := row{Folder: folder.Name()}
		results, err := ReadJSON[Results](b.files, path.Join(folder.Name(), ResultsFile))
		switch {
		case err == nil:
			one.Results = results
		case errors.Is(err, fs.ErrNotExist):
			info, err := fs.Stat(b.files, path.Join(folder.Name(), "history.jsonl"))
			if err != nil {
				continue // not a run
			}
			one.Run.Began = info.ModTime()
			one.Sentence = "not checked yet"
		default:
			one.Sentence = err.Error()
		}
		rows = append(rows, one)
	}
	slices.SortFunc(rows, func(a, b row) int {
		return cmp.Or(b.Run.Began.Compare(a.Run.Began), strings.Compare(b.Folder, a.Folder))
	})
	return rows, nil
}

// file shows a file or folder of a run.
func (b *browser) file(w http.ResponseWriter, r *http.Request) {
	name := strings.TrimSuffix(r.PathValue("path"), "/")
	info, ok := servable(b.files, name)
	if !ok {
		http.NotFound(w, r)
		return
	}
	if line, err := strconv.ParseInt(r.FormValue("line"), 10, 64); err == nil && path.Base(name) == "history.jsonl" {
		b.lines(w, name, line)
		return
	}
	kind := cmp.Or(contentTypes[path.Ext(name)], "text/plain; charset=utf-8") // so that a browser shows an unknown file, and does not run it
	if info.IsDir() {
		kind = contentTypes[".html"]
	}
	secure(w, kind, path.Base(name) == "timeline.html")
	http.StripPrefix("/runs", http.FileServer(publicFiles{b.files})).ServeHTTP(w, r)
}

// lines shows a line of a history among its neighbours.
func (b *browser) lines(w http.ResponseWriter, name string, number int64) {
	wanted := make(map[int64]bool)
	for i := range int64(2*linesAround + 1) {
		wanted[number-linesAround+i] = true
	}
	lines, err := quote(b.files, name, wanted)
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	b.render(w, map[string]any{"Folder": name, "Lines": lines, "Line": number})
}

const binaryType = "application/octet-stream"

var contentTypes = map[string]string{".html": "text/html; charset=utf-8", ".svg": "image/svg+xml", ".png": "image/png",
	".zst": binaryType, ".gz": binaryType, ".tar": binaryType, ".db": binaryType, ".bin": binaryType}

// secure sets headers that allow a page nothing but to be shown. Only a timeline needs scripts.
func secure(w http.ResponseWriter, contentType string, script bool) {
	policy := "default-src 'none'; img-src 'self' data:; style-src 'unsafe-inline'; base-uri 'none'; form-action 'self'; frame-ancestors 'none'"
	if script {
		policy += "; script-src 'unsafe-inline'"
	}
	w.Header().Set("Content-Type", contentType)
	w.Header().Set("Content-Security-Policy", policy)
	w.Header().Set("X-Content-Type-Options", "nosniff")
	w.Header().Set("Referrer-Policy", "no-referrer")
	w.Header().Set("Cache-Control", "no-cache")
}
