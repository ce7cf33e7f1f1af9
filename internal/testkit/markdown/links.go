package markdown

import (
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"regexp"

	"github.com/ticketing-go/ticketing/internal/testkit/testenv"
)

// sourceURL matches the part of a URL that stands for the root of the repository.
var sourceURL = regexp.MustCompile(`^https://github\.com/ticketing-go/ticketing/(?:blob|tree)/[^/]+/`)

// CheckLinks reports every link in the Markdown files under root whose file or heading does not exist. URLs of this project's source are
// looked up in the checkout at repository. Other URLs are not checked. A root without Markdown files is an error.
func CheckLinks(root, repository string) error {
	var broken []error
	pages := 0
	err := fs.WalkDir(os.DirFS(root), ".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && name != "." && testenv.IsForeign(filepath.Join(root, name)):
			return fs.SkipDir
		case !entry.Type().IsRegular() || filepath.Ext(name) != ".md":
			return nil
		}
		page, err := Read(filepath.Join(root, name))
		if err != nil {
			return err
		}
		pages++
		for _, link := range page.links {
			if err := resolve(root, repository, name, link); err != nil {
				broken = append(broken, fmt.Errorf("%s: link to %s: %w", name, link, err))
			}
		}
		return nil
	})
	if err == nil && pages == 0 {
		err = fmt.Errorf("%s contains no Markdown files", root)
	}
	return errors.Join(append(broken, err)...)
}

// CheckLink returns an error if the file or heading that link names is missing. The link is relative to the checkout at repository.
func CheckLink(repository, link string) error {
	return resolve(repository, repository, "README.md", link)
}

// resolve follows a link on the page name, which is relative to root.
func resolve(root, repository, name, link string) error {
	if prefix := sourceURL.FindString(link); prefix != "" {
		root, name, link = repository, "README.md", link[len(prefix):]
	}
	target, err := url.Parse(link)
	if err != nil || target.IsAbs() {
		return err
	}
	if target.Path != "" {
		name = filepath.Join(filepath.Dir(name), target.Path)
	}
	if _, err := fs.Stat(os.DirFS(root), name); err != nil { // also rejects a name outside root
		return err
	}
	if target.Fragment == "" || filepath.Ext(name) != ".md" {
		return nil
	}
	page, err := Read(filepath.Join(root, name))
	if err == nil && !page.anchors[target.Fragment] {
		return errors.New("no such heading")
	}
	return err
}
