package store

import (
	"os"
	"path/filepath"
	"strings"
)

// httpAddressName is the file in which a standalone node notes where its reservations are served.
const httpAddressName = "http-address"

// NoteHTTPAddress records the HTTP address of the node that has locked dir. It is empty if the node has none.
func NoteHTTPAddress(dir, address string) error {
	if noted, known := HTTPAddress(dir); known && noted == address {
		return nil
	}
	return replaceFile(dir, httpAddressName, []byte(address+"\n"))
}

// HTTPAddress returns what NoteHTTPAddress has recorded in dir. Releases before 1.21.0 record nothing.
func HTTPAddress(dir string) (address string, known bool) {
	content, err := os.ReadFile(filepath.Join(dir, httpAddressName))
	return strings.TrimSpace(string(content)), err == nil
}
