package codes

import (
	"encoding/csv"
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/internal/input"
)

var newCode = regexp.MustCompile(`[` + alphabet + `]{4}(-[` + alphabet + `]{4}){3}`)

const sampleReference = "AAAA-BBBB-CCCC"

// abbreviate shortens a result for comparison.
var abbreviate = strings.NewReplacer(FormPath, "/", sampleReference, "REF")

func issue(path string) (string, Issued, error) {
	file, err := Open(path)
	if err != nil {
		return "", Issued{}, err
	}
	defer func() { _ = file.Close() }()
	var out strings.Builder
	issued, err := Issue(&out, file, func(code string) (string, string) { return FormPath + "#" + code, sampleReference })
	return out.String(), issued, err
}

func TestIssue(t *testing.T) {
	for text, want := range map[string]string{
		"name,email\nAnn,a@example.com":           "code,link,reference,name,email\nNEW,/#NEW,REF,Ann,a@example.com\n",
		"a@example.com\n\nb@example.com":          "code,link,reference\nNEW,/#NEW,REF,a@example.com\nNEW,/#NEW,REF,b@example.com\n",
		"Ann\nBob":                                "code,link,reference\nNEW,/#NEW,REF,Ann\nNEW,/#NEW,REF,Bob\n",
		"Wer;Wohin\nM\xfcller, Ann;a@example.com": "code;link;reference;Wer;Wohin\nNEW;/#NEW;REF;M\xfcller, Ann;a@example.com\n",
		"```csv\nname\nAnn\n```":                  "code,link,reference,name\nNEW,/#NEW,REF,Ann\n",
		"name|id\n---|---\nAnn|1":                 "code|link|reference|name|id\nNEW|/#NEW|REF|Ann|1\n",
		"Club 2027\nE-Mail\na@example.com":        "#,,,Club 2027\ncode,link,reference,E-Mail\nNEW,/#NEW,REF,a@example.com\n",
		inUTF16("name\tid\r\nÄnn\t1"):             "\ufeffcode\tlink\treference\tname\tid\nNEW\t/#NEW\tREF\tÄnn\t1\n",
		"name,=a,b,c,d\n\" =1+1\",+49,@x,-1,a;=1": "code,link,reference,name,'=a,b,c,d\nNEW,/#NEW,REF,'=1+1,'+49,'@x,'-1,a;'=1\n",
		"code,link,reference,name\n" + ann + ",,,Ann\n#" + bob + ",,,Bob\n,,,Eve": "code,link,reference,name\n" + ann + ",/#" + ann + ",REF,Ann\n#" +
			bob + ",,,Bob\nNEW,/#NEW,REF,Eve\n",
	} {
		out, _, err := issue(writeFile(t, text))
		if got := newCode.ReplaceAllString(abbreviate.Replace(out), "NEW"); got != want || err != nil {
			t.Errorf("%q:\ngot  %q, %v\nwant %q", text, got, err, want)
		}
	}
}

func TestIssueWritesNothingForAnInvalidList(t *testing.T) {
	for text, want := range map[string]string{
		"": "no members", "name\n": "no members", "name\nAnn\n\"Bob": "line 3: a quote", "code,link,reference,name\nEve": "line 2: the first cell",
	} {
		if out, _, err := issue(writeFile(t, text)); out != "" || !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%q: got %q, %v", text, out, err)
		}
	}
}

// mailed stands for the code, the link and the reference that Ann has been sent.
var mailed = strings.NewReplacer("ANN", "7K3M-9QXA-B2CD-W4TZ", "LINK", FormPath+"#7K3M-9QXA-B2CD-W4TZ", "REF", sampleReference)

func TestAnEditedListKeepsItsCodesAndColumns(t *testing.T) {
	for text, want := range map[string]string{
		"code,link,name\nANN,LINK,Ann\n,,Dee":                              "code,link,name\nANN,LINK,Ann\nNEW,/#NEW,Dee\n",
		"code,reference,name\nANN,REF,Ann\n,,Dee":                          "code,reference,name\nANN,REF,Ann\nNEW,REF,Dee\n",
		"code;email\n;d@example.com\nANN;a@example.com":                    "code;email\nNEW;d@example.com\nANN;a@example.com\n",
		"Code,name,reference,link\nANN,Ann,REF,LINK\n,Dee":                 "Code,name,reference,link\nANN,Ann,REF,LINK\nNEW,Dee,REF,/#NEW\n",
		"Gutschein,Adresse,Nummer,Wer\nANN,LINK,REF,Ann\n,,,Dee":           "Gutschein,Adresse,Nummer,Wer\nANN,LINK,REF,Ann\nNEW,/#NEW,REF,Dee\n",
		"ANN,LINK,REF,Ann\n,,,Dee":                                         "ANN,LINK,REF,Ann\nNEW,/#NEW,REF,Dee\n",
		"ANN":                                                              "ANN\n",
		"code,link,reference,name\nANN,LINK,REF,Ann\nSummer Guest 1,,,Dee": "code,link,reference,name\nANN,LINK,REF,Ann\nSummer Guest 1,/#Summer Guest 1,REF,Dee\n",
	} {
		out, issued, err := issue(writeFile(t, mailed.Replace(text)))
		got := strings.NewReplacer(mailed.Replace("LINK"), "LINK", mailed.Replace("ANN"), "ANN").Replace(out)
		got = newCode.ReplaceAllString(abbreviate.Replace(got), "NEW")
		if got != want || issued.UnusedLine != 0 || err != nil {
			t.Errorf("%q:\ngot  %q, %+v, %v\nwant %q", text, got, issued, err, want)
		}
	}
}

func TestAMisplacedMemberLosesNoCell(t *testing.T) {
	const full, reduced = "code,link,reference,name,email\nANN,LINK,REF,Ann,a@example.com\n", "code,name,email\nANN,Ann,a@example.com\n"
	for _, text := range []string{
		full + "Annabelle Smithson,b@example.com", full + "Annabelle Smithson", full + "491701234567,,,,", full + "b@example.com",
		full + ",LINK,REF,Dee", full + ",Dee,d@example.com", full + ",,Dee,d@example.com", full + "Annabelle Smithson,Flat #4,Leeds,b@example.com",
		reduced + "Annabelle Smithson,b@example.com", reduced + "annabelle.smithson,b@example.com,Leeds,UK",
	} {
		if out, _, err := issue(writeFile(t, mailed.Replace(text))); out != "" || !strings.Contains(fmt.Sprint(err), "line 3: ") {
			t.Errorf("%q: got %q, %v", text, out, err)
		}
	}
}

func TestCodesThatTheResultDoesNotUseAreReported(t *testing.T) {
	for text, want := range map[string]int{
		"name,code\nDee,\nAnn,ANN":                                         3,
		"Member ID,code\nM-2027-00000123,H8RN2VEY5PGSQ6FJ":                 2,
		"link,name\nLINK,Ann":                                              2,
		"Voucher code,name\nH8RN2VEY5PGSQ6FJ,Ann":                          2,
		"member,name\nMB23-4567-2345-6782,Ann":                             2,
		"postal code,name\n10115,Ann":                                      0,
		"name,card\nAnn,2345-6789-2345-6789":                               0,
		"id,name\n3f2b8c4d-9a7e-4b3c-8d2f-5e6a7b8c9d2e,Annabelle Smithson": 0,
	} {
		_, issued, err := issue(writeFile(t, mailed.Replace(text)))
		if issued.UnusedLine != want || issued.Kept != 0 || err != nil {
			t.Errorf("%q: got %+v, %v; want line %d", text, issued, err, want)
		}
	}
}

func TestNewCodesUseEverySymbolEverywhere(t *testing.T) {
	var v variety
	for range 2000 { // the chance that one is missing is below 1e-26
		v.add(normalize(New()))
	}
	for i, p := range v.positions[:groups*groupLength] {
		if int(p.choices()) != len(alphabet) {
			t.Errorf("position %d has %v symbols", i, p.choices())
		}
	}
}

// FuzzIssue checks that the result is a list with a code for each member, has lost no cell, and has no formula.
func FuzzIssue(f *testing.F) {
	for _, seed := range []string{"name;mail\n\"a\n=b\";c@d\n", "code,link,reference\n,,,=1\n#x\n" + ann, "Title\nname\n\t+1", "a|\"b,\t=1;\n=2\""} {
		f.Add(seed)
	}
	f.Add(mailed.Replace("code,name,link\nANN,Ann,LINK\n,Dee"))
	path := writeFile(f, "")
	f.Fuzz(func(t *testing.T, text string) {
		must(t, os.WriteFile(path, []byte(text), 0o600))
		out, issued, err := issue(path)
		if err != nil {
			return
		}
		wantEveryCell(t, path, out)
		count := 0
		result := reader{path: "result", add: func(string) { count++ }}
		err = result.read(strings.NewReader(out))
		if issued.Kept == 0 && !strings.Contains(strings.ToLower(text), "reference") && (err != nil || count != issued.New) {
			t.Fatalf("%q has %d codes, want %d: %v", out, count, issued.New, err)
		}
		for _, delimiter := range ",;\t" {
			r := csv.NewReader(strings.NewReader(out))
			r.Comma, r.LazyQuotes, r.FieldsPerRecord = delimiter, true, -1
			rows, err := r.ReadAll()
			must(t, err)
			for _, row := range rows {
				for _, cell := range row {
					if strings.IndexAny(strings.TrimLeft(cell, " \t\n"), "=+-@") == 0 {
						t.Fatalf("%q has the formula %q", out, cell)
					}
				}
			}
		}
	})
}

// wantEveryCell checks that a result has each plain cell of its source, other than links and references.
func wantEveryCell(t *testing.T, source, result string) {
	file, err := os.Open(source)
	must(t, err)
	defer file.Close()
	m := members{file: file}
	m.delimiter, err = input.FindDelimiter(file)
	must(t, err)
	must(t, m.each(func(row input.Row) error {
		for _, text := range row.Cells {
			mayChange := isLink(text) || referenceForm.MatchString(text) || strings.ContainsAny(text, "\"\r\n")
			if !mayChange && !strings.Contains(result, defuse(text)) {
				t.Fatalf("%q lacks the cell %q", result, text)
			}
		}
		return nil
	}))
}
