package ui

import (
	"embed"
	"net/http"
	"path"
)

// Path is where a node serves the page.
const Path = "/ui/"

// File is the answer to a GET of one path.
type File struct {
	Code        int
	ContentType string
	Header      http.Header
	Body        []byte
}

//go:embed page
var page embed.FS

// policy allows the node's own files and API, and nothing inline. Trusted Types without a policy keep scripts from parsing any string as
// markup.
const policy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; " +
	"base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'"

// contentTypes replaces package mime, whose answers depend on files of the machine.
var contentTypes = map[string]string{
	".css":  "text/css; charset=utf-8",
	".html": "text/html; charset=utf-8",
	".js":   "text/javascript; charset=utf-8",
	".svg":  "image/svg+xml",
}

// Redirect leads from / or /ui to the page. The relative address works below the prefix of a reverse proxy.
func Redirect() File {
	return File{http.StatusFound, "text/plain; charset=utf-8", http.Header{"Location": {"ui/"}}, []byte("see " + Path + "\n")}
}

// Files returns the answers for all paths of the page.
func Files() map[string]File {
	header := http.Header{
		"Content-Security-Policy":      {policy},
		"Cross-Origin-Opener-Policy":   {"same-origin"},
		"Cross-Origin-Resource-Policy": {"same-origin"},
		"Referrer-Policy":              {"no-referrer"},
		"X-Content-Type-Options":       {"nosniff"},
	}
	files := map[string]File{"/ui": Redirect()}
	entries, _ := page.ReadDir("page") // reading what is embedded cannot fail
	for _, entry := range entries {
		body, _ := page.ReadFile("page/" + entry.Name())
		files[Path+entry.Name()] = File{http.StatusOK, contentTypes[path.Ext(entry.Name())], header, body}
	}
	files[Path] = files[Path+"index.html"]
	return files
}
