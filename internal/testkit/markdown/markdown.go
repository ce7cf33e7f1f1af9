// Package markdown extracts links, anchors and code blocks from the documentation, for the tests that check it.
package markdown

import (
	"fmt"
	"os"
	"regexp"
	"strings"

	"github.com/yuin/goldmark"
	"github.com/yuin/goldmark/ast"
	"github.com/yuin/goldmark/extension"
	"github.com/yuin/goldmark/text"
)

// Page is a parsed Markdown file.
type Page struct {
	Blocks   []Block   // in document order
	Snippets []Snippet // in document order
	heading  string    // the latest, while parsing
	links    []string
	anchors  map[string]bool
}

// Block is a fenced code block.
type Block struct {
	Language string
	Options  map[string]string // the words after the language, each "name" or "name=value"
	Code     string
}

// Matches reports whether output has the block's lines in their order. … matches anything within a line, and a
// fencing token of 16 digits matches any other.
func (b Block) Matches(output string) bool {
	pattern := strings.NewReplacer("…", ".*", "\n", "$(?s:.*)^").Replace(regexp.QuoteMeta(strings.TrimSpace(b.Code)))
	pattern = wholeToken.ReplaceAllLiteralString(pattern, wholeToken.String())
	return regexp.MustCompile("(?m)^" + pattern + "$").MatchString(output)
}

// Snippet is an indented code block or inline code.
type Snippet struct {
	Heading string // of its section
	Code    string
	Inline  bool
}

var (
	wholeToken  = regexp.MustCompile(`\b[1-9]\d{15}\b`)
	htmlTarget  = regexp.MustCompile(`\b(?:src|href)="([^"]*)"`)
	htmlAnchor  = regexp.MustCompile(`<a id="([^"]*)"`)
	notInAnchor = regexp.MustCompile(`[^\pL\pN_ -]`)
)

// Read parses a file as GitHub Flavored Markdown.
func Read(path string) (*Page, error) {
	source, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	p := &Page{anchors: map[string]bool{}}
	tree := goldmark.New(goldmark.WithExtensions(extension.GFM)).Parser().Parse(text.NewReader(source))
	err = ast.Walk(tree, func(n ast.Node, entering bool) (ast.WalkStatus, error) {
		if entering {
			p.add(n, source)
		}
		return ast.WalkContinue, nil
	})
	return p, err
}

// Named returns the code of the first block that has this name among its options.
func (p *Page) Named(name string) (string, error) {
	for _, block := range p.Blocks {
		if _, ok := block.Options[name]; ok {
			return block.Code, nil
		}
	}
	return "", fmt.Errorf("the page has no block %s", name)
}

func (p *Page) add(node ast.Node, source []byte) {
	switch n := node.(type) {
	case *ast.Link:
		p.links = append(p.links, string(n.Destination))
	case *ast.Image:
		p.links = append(p.links, string(n.Destination))
	case *ast.AutoLink:
		if n.AutoLinkType == ast.AutoLinkURL {
			p.links = append(p.links, string(n.URL(source)))
		}
	case *ast.HTMLBlock:
		p.addHTML(n.Lines().Value(source))
	case *ast.RawHTML:
		p.addHTML(n.Segments.Value(source))
	case *ast.Heading:
		p.heading = plainText(n, source)
		p.addAnchor(p.heading)
	case *ast.CodeBlock:
		p.Snippets = append(p.Snippets, Snippet{Heading: p.heading, Code: string(n.Lines().Value(source))})
	case *ast.CodeSpan:
		p.Snippets = append(p.Snippets, Snippet{Heading: p.heading, Code: plainText(n, source), Inline: true})
	case *ast.FencedCodeBlock:
		b := Block{Language: string(n.Language(source)), Options: map[string]string{}, Code: string(n.Lines().Value(source))}
		if n.Info != nil {
			for _, word := range strings.Fields(string(n.Info.Value(source)))[1:] {
				name, value, _ := strings.Cut(word, "=")
				b.Options[name] = value
			}
		}
		p.Blocks = append(p.Blocks, b)
	}
}

func (p *Page) addHTML(html []byte) {
	for _, match := range htmlTarget.FindAllSubmatch(html, -1) {
		p.links = append(p.links, string(match[1]))
	}
	for _, match := range htmlAnchor.FindAllSubmatch(html, -1) {
		p.anchors[string(match[1])] = true
	}
}

// addAnchor follows GitHub's rules. Goldmark's own IDs differ for underscores and non-ASCII letters.
func (p *Page) addAnchor(heading string) {
	base := strings.ReplaceAll(notInAnchor.ReplaceAllString(strings.ToLower(heading), ""), " ", "-")
	anchor := base
	for i := 1; p.anchors[anchor]; i++ {
		anchor = fmt.Sprintf("%s-%d", base, i)
	}
	p.anchors[anchor] = true
}

func plainText(n ast.Node, source []byte) string {
	if t, ok := n.(*ast.Text); ok {
		return string(t.Value(source))
	}
	var b strings.Builder
	for child := n.FirstChild(); child != nil; child = child.NextSibling() {
		b.WriteString(plainText(child, source))
	}
	return b.String()
}
