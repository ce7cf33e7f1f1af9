package page

import (
	_ "embed"
	"encoding/json"
	"errors"
	"fmt"
	"html/template"
	"log/slog"
	"maps"
	"regexp"
	"slices"
	"strings"
	"text/template/parse"
)

// textsBlock is the block of a custom template that changes texts. It has the form of texts.json.
const textsBlock = "texts"

var (
	//go:embed texts.json
	textsSource []byte

	// languageCode is the first part of a language tag, which alone selects the page's language.
	languageCode = regexp.MustCompile(`^[a-z]{2,3}$`)
	// textsCall finds a template that renders a block of that name, and so has its own use for it.
	textsCall = regexp.MustCompile(`\{\{-?\s*(template|block)\s+["` + "`]" + textsBlock + `["` + "`]")
)

// errNoTextTable marks a block that is not in the form of texts.json. It only causes a warning,
// because a template may define any block of that name.
var errNoTextTable = errors.New(`it must be JSON such as {"waiting": {"en": "Please wait"}}, without {{actions}}`)

// textTable has texts by name, and then by language.
type textTable map[string]map[string]string

// loadTexts returns the page's texts by language, and then by name, with the changes of a custom
// template. What a language lacks is in English.
func loadTexts(custom string) (map[string]map[string]string, error) {
	var table textTable
	if err := json.Unmarshal(textsSource, &table); err != nil {
		return nil, err
	}
	own, err := ownTexts(custom)
	if err != nil && !errors.Is(err, errNoTextTable) {
		return nil, fmt.Errorf("--template: %w", err)
	}
	languages := slices.Collect(maps.Keys(table["title"]))
	for name, translations := range own {
		for language, text := range translations {
			if err := table.checkChange(name, language, text); err != nil {
				return nil, fmt.Errorf("--template: the block %s: %w", textsBlock, err)
			}
			table[name][language] = text
			languages = append(languages, language)
		}
	}

	slices.Sort(languages)
	texts := map[string]map[string]string{}
	for _, language := range slices.Compact(languages) {
		texts[language] = table.in(language)
	}
	return texts, nil
}

func (t textTable) in(language string) map[string]string {
	texts := map[string]string{}
	for name, translations := range t {
		text, found := translations[language]
		if !found {
			text = translations[defaultLanguage]
		}
		texts[name] = text
	}
	return texts
}

// checkChange allows no empty heading, because the page's script knows a state by its text.
func (t textTable) checkChange(name, language, text string) error {
	isOptional := name == "translated" || strings.HasSuffix(name, "_advice")
	switch {
	case t[name] == nil:
		return fmt.Errorf("there is no text %.40q; the names are %s", name, strings.Join(slices.Sorted(maps.Keys(t)), ", "))
	case !languageCode.MatchString(language):
		return fmt.Errorf("%.40q in %s must be a language in lower case and without a region, such as pt", language, name)
	case strings.TrimSpace(text) == "" && !isOptional:
		return fmt.Errorf("%s must not be empty in %s", name, language)
	case (name == "minutes" || name == "hours" || name == "days") && !strings.Contains(text, "#"):
		return fmt.Errorf("%s needs a # for the number in %s", name, language)
	}
	return nil
}

// ownTexts reads the block as data and never executes it, so its words are escaped like any others.
func ownTexts(custom string) (textTable, error) {
	blocks, err := template.New("page").Parse(custom)
	if err != nil {
		return nil, err
	}
	block := blocks.Lookup(textsBlock)
	if block == nil || textsCall.MatchString(custom) {
		return textTable{}, nil
	}
	var source []byte
	for _, node := range block.Tree.Root.Nodes {
		text, isText := node.(*parse.TextNode)
		if !isText {
			return nil, errNoTextTable
		}
		source = append(source, text.Text...)
	}
	var own textTable
	if err := json.Unmarshal(source, &own); err != nil {
		return nil, fmt.Errorf("%w: %w", errNoTextTable, err)
	}
	return own, nil
}

// Warn logs why the texts of a custom template are ignored, if they are.
func Warn(log *slog.Logger, custom string) {
	if _, err := ownTexts(custom); errors.Is(err, errNoTextTable) {
		log.Warn("the block "+textsBlock+" of --template is ignored", "error", err)
	}
}
