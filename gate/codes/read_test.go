package codes

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/ticketing-go/ticketing/internal/input"
)

const (
	ann = "7K3M9QXAB2CDW4TZ"
	bob = "H8RN2VEY5PGSQ6FJ"
)

// readText reads a list in which ANN and BOB stand for codes.
func readText(text string) (codes []string, warnings string, err error) {
	text = strings.NewReplacer("ANN", ann, "BOB", bob).Replace(text)
	found := &reader{path: "list.csv", add: func(code string) { codes = append(codes, code) }}
	if err := found.read(strings.NewReader(text)); err != nil {
		return nil, "", err
	}
	slices.Sort(codes)
	return codes, strings.Join(found.warnings(), "\n"), nil
}

func inUTF16(text string) string {
	encoded := []byte{0xff, 0xfe}
	for _, unit := range utf16.Encode([]rune(text)) {
		encoded = append(encoded, byte(unit), byte(unit>>8))
	}
	return string(encoded)
}

func TestIDsNeverChange(t *testing.T) {
	if got := ID("door", "7k3m-9qxa b2cd-w4tz"); got != 0xaeb24fbfc8154905 || got == ID("side", ann) {
		t.Errorf("got %#x", got)
	}
}

func TestLetterCaseNeverMatters(t *testing.T) {
	for r := range rune(0x20000) { // no later character has a case
		normal := normalize(string(r))
		if normalize(strings.ToLower(normal)) != normal || normalize(strings.ToUpper(string(r))) != normal {
			t.Errorf("%U becomes %q", r, normal)
		}
	}
}

func TestAListReadsTheSameHoweverItIsSaved(t *testing.T) {
	texts := []string{
		"ANN\nBOB", "ANN\rBOB\r", "\ufeffcode\r\nANN\r\n\r\nBOB\r\n\x1a", "ANN,Ann\nBOB,Bob", "ANN|Ann\nBOB|Bob",
		"sep=;\nCode;Name\nANN;Lee, Ann\n;\nBOB;M\xfcller",
		inUTF16("Code\tName\r\n" + ann + "\tAnn\r\n" + bob + "\t\"Bob\r\nand family\"\r\n"),
		"7k3m-9qxa-b2cd-w4tz\n h8rn 2vey 5pgs q6fj ", "７Ｋ３Ｍ‑9QXA\u00a0B2CD\u200bW4TZ\nBOB", "'ANN\n\"=\"\"BOB\"\"\"",
		"Members 2027,\nExported on 2027-01-05,\n,\nINVITATION CODE,NAME\nANN,Ann\nBOB,Bob",
		"# first tier\nANN\n#" + New() + "\nBOB", "Column1\nANN\nBOB",
		"```csv\ncode\nANN\nBOB\n```", "~~~\nANN\nBOB\n~~~", "ANN\ncode\nBOB", "ANN\nBOB\ncode", "#,,,Presale codes\ncode\nANN\nBOB",
		"code,link,reference,name,code\nANN,,,Ann," + New() + "\nBOB", "Voucher code,Postal code\nANN,10115\nBOB,code", "ANN,Kodak\nBOB,Codes",
		"code,name\nANN,Ann\n\ufeff\"Voucher code\";\"Tag\"\nBOB;x",
	}
	// pretix translates the heading, and quotes every cell. Its comments may have several lines.
	for _, heading := range []string{
		"Voucher code", "Gutscheincode", "Code du bon d'achat", "Código del vale de compra", "Codice del buono", "Kuponkikoodi", "Kupoia",
		"Kôd vaučera", "Mã chứng từ", "Κωδικός κουπονιού", "Промокод", "קוד שובר", "รหัสเวาเชอร์", "バウチャーコード", "优惠券号", "바우처 코드",
	} {
		texts = append(texts, `"`+heading+`","Valid until","Product","Comment"`+"\r\n"+
			`"ANN","","Any product in quota ""Fans""","Call first:`+"\n"+`ANOTHER-LINE-2345"`+"\r\n"+`"BOB","","",""`+"\r\n")
	}
	for _, text := range texts {
		if codes, warnings, err := readText(text); !slices.Equal(codes, []string{ann, bob}) || warnings != "" || err != nil {
			t.Errorf("%q: got %q, %q, %v", text, codes, warnings, err)
		}
	}
}

func TestCodesInAnotherColumnAreRefused(t *testing.T) {
	const number = "M-2027-00000123"
	for text, want := range map[string]string{
		"Member ID,code\n" + number + ",ANN":                   "line 1: the codes seem to be in column 2",
		"MITGLIEDSNUMMER;NAME;CODE\n" + number + ";Ann;ANN":    "line 1: the codes seem to be in column 3",
		"Club 2027\nNr.\tGutscheincode\n" + number + "\tANN":   "line 2: the codes seem to be in column 2",
		"Member code,Presale code\n" + number + ",ANN":         "line 1: the codes seem to be in column 2",
		"Barcode,Código\n" + number + ",ANN":                   "line 1: the codes seem to be in column 2",
		"name,code\nAnn,ANN":                                   "line 1: the codes seem to be in column 2",
		",code\n,ANN":                                          "line 1: the codes seem to be in column 2",
		"#,code\n" + number + ",ANN":                           "line 1: the codes seem to be in column 2",
		"code\nBOB\nMembershipNumber,code\n" + number + ",ANN": "line 3: the codes seem to be in column 2",
		number + "," + New():                                   "line 1: the codes seem to be in column 2",
		"Wer,Wohin\n" + number + "," + FormPath + "#" + New():  "line 2: the codes seem to be in column 2",
	} {
		if _, _, err := readText(text); !strings.HasPrefix(fmt.Sprint(err), "list.csv "+want) {
			t.Errorf("%q: got %v, want %q", text, err, want)
		}
	}
}

func TestOtherColumnsMayBeCalledCodes(t *testing.T) {
	for _, text := range []string{"Zugang,Postal code\nANN,10115", "Zugang,Discount code\n" + New() + ",SPRING", New() + "," + New()} {
		if codes, _, err := readText(text); len(codes) != 1 || err != nil {
			t.Errorf("%q: got %q, %v", text, codes, err)
		}
	}
}

func TestATitleIsNoCode(t *testing.T) {
	titles := []string{"Presale-2027-Gala", "Presale-2027-Galas", "PRESALE-2027-GALA", "Presale2027Gala", "members_20270105.csv", "2027-01-05 10:00:00"}
	for _, title := range titles {
		for _, rest := range []string{"\ncode\nANN", ",\nWinter-Season-2027,\n,\nCode,Name\nANN,Ann", "\n" + New()} {
			codes, warnings, err := readText(title + rest)
			if len(codes) != 1 || !strings.HasPrefix(warnings, "line 1 is taken for a heading") || err != nil {
				t.Errorf("%q: got %q, %q, %v", title+rest, codes, warnings, err)
			}
		}
	}
}

func TestAFirstCodeIsNoHeading(t *testing.T) {
	for _, first := range []string{
		"XKQWZHRNVEYPGSFJ", "xkqw zhrn veyp gsfj", "XKQW 2345 VEYP 6789", "XkQwzHrnVeYpGsfj", "STAFFCODEXKQWZHR", "MY-SECRET-CODE", "staff-code-xkqwz",
		"PROMOCODE-7K3M9QXA", "MÜNCHEN-7K3M9QXAB2CD", "4820193756102938",
	} {
		if codes, _, err := readText(first + "\nBOB"); !slices.Contains(codes, normalize(first)) {
			t.Errorf("%q: got %q, %v", first, codes, err)
		}
	}
}

func TestWarnings(t *testing.T) {
	for text, want := range map[string]string{
		"Mitgliedsnummer\nANN":           "line 1 is taken for a heading",
		"MITGLIEDSNUMMER\nANN":           "line 1 is taken for a heading",
		"member number\nANN":             "line 1 is taken for a heading",
		"ANN\tAnn\n\tAlexander Hamilton": "line 2 has no code",
		",a\nANN\n,b\n,c":                "from line 1 to line 4",
		"482019375610":                   "guessable",
	} {
		if codes, warnings, err := readText(text); len(codes) != 1 || !strings.Contains(warnings, want) {
			t.Errorf("%q: got %q, %q, %v; want %q", text, codes, warnings, err, want)
		}
	}
}

func TestACodeThatMayBeAHeadingGetsAWarning(t *testing.T) {
	for text, want := range map[string]string{
		"mitgliedsausweis\nANN":                                            "line 1 counts as a code",
		"code\nANN\nGutscheinnummer\nBOB":                                  "line 3 counts as a code",
		"code\nXKQWZHRNVEYPGSFJ\nbdmt cwka hpzr nqev\nRGYA-TFXB-MJSC-WKDH": "",
	} {
		_, warnings, err := readText(text)
		if !strings.HasPrefix(warnings, want) || (want == "" && warnings != "") || err != nil {
			t.Errorf("%q: got %q, %v; want %q", text, warnings, err, want)
		}
	}
}

func TestAPhraseAmongTheCodesIsRefused(t *testing.T) {
	for _, heading := range []string{"Member number", "Code du bon d'achat", "Premium Members 2027"} {
		_, _, err := readText("code\nANN\n" + heading + "\nBOB")
		if err == nil || !strings.Contains(err.Error(), guessableHeading) || strings.Contains(err.Error(), heading) {
			t.Errorf("%q: got %v", heading, err)
		}
	}
	for cured, want := range map[string]int{"# Member number": 2, "Membernumber": 3} {
		if codes, _, err := readText("code\nANN\n" + cured + "\nBOB"); len(codes) != want || err != nil {
			t.Errorf("%q: got %q, %v; want %d codes", cured, codes, err, want)
		}
	}
}

func TestGuessableLists(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	draw := func(length int) string {
		code := make([]byte, length)
		for i := range code {
			code[i] = alphabet[random.IntN(len(alphabet))]
		}
		return string(code)
	}
	for _, tc := range []struct {
		code      func(int) string
		guessable bool
	}{
		{func(i int) string { return fmt.Sprintf("MEMBER-%06d", i) }, true},
		{func(i int) string { return fmt.Sprintf("%04d-PRESALE-2027", i) }, true},
		{func(int) string { return "SUMMER-2027-" + draw(5) }, true},
		{func(int) string { return "SUMMER-2027-" + draw(16) }, false},
		{func(int) string { return draw(12) }, false},
	} {
		for _, count := range []int{2, 10, 5000} {
			lines := []string{"code"}
			for i := range count {
				lines = append(lines, tc.code(i))
			}
			if _, warnings, err := readText(strings.Join(lines, "\n")); strings.Contains(warnings, "guessable") != tc.guessable || err != nil {
				t.Errorf("%d codes like %s: got %q, %v", count, lines[1], warnings, err)
			}
		}
	}
}

func TestMistakes(t *testing.T) {
	for text, want := range map[string]string{
		"secret@example.com\nANN":                                  "line 1: an e-mail address",
		"email\nsecret@example.com":                                "line 2: an e-mail address",
		"SECRET-1\nANN":                                            "line 1: the first column must have a code of at least 12",
		"ANN\nS-E-C-R-E-T-2-3-4-5-6":                               "line 2: the first column must have a code of at least 12",
		"name\nSecret Smith\nANN":                                  "line 2: this is neither a code",
		"ANN\n1.23456789E+15":                                      "line 2: a spreadsheet has rounded",
		"SECRET-Q3-A1-LIST\ncode\nANN":                             "line 1: this is above the header",
		"Member ID,name\nM-2027-00000123,Ann\nM-2027-00000124,Bob": "line 1: the first column seems to have member numbers",
		"ANN\n#REF!":                                               "line 2: a formula has failed",
		"ANN\nSECRET-M\xdcNCHEN-2345":                              "line 2: unknown encoding",
		"ANN\n\"SECRET,ANN\"":                                      "line 2: a code has only",
		"ANN\nhttps://example.com/SECRET":                          "line 2: a link",
		"ANN\n" + strings.Repeat("ANN", 16):                        "line 2: a code has at most 255",
		"ANN,\"Secret\nBOB,Bob":                                    "line 1: a quote is never closed",
	} {
		_, _, err := readText(text)
		message := fmt.Sprint(err)
		if !strings.HasPrefix(message, "list.csv "+want) || strings.Contains(strings.ToUpper(message), "SECRET") || strings.Contains(message, ann) {
			t.Errorf("%q: got %v, want %q", text, err, want)
		}
	}
}

// FuzzRead checks that every code that a list yields is valid, and has the same ID when a buyer types it.
func FuzzRead(f *testing.F) {
	for _, seed := range []string{
		"code,name\nANN,\"a\nb\"\n", "Title\n\nxkqwzhrnveypgsfj;x\r\n'BOB", inUTF16(ann), "ǅİßſ-ANN",
		"```\nPresale-2027-Gala\nBOB\ncode\nANN\n```", "id,code\n7K3M-9QXA-B2CD-W4TZ,ANN",
	} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		codes, warnings, err := readText(text)
		if _, isInvalid := errors.AsType[*input.Error](err); err != nil && !isInvalid {
			t.Fatal(err)
		}
		for _, code := range codes {
			if flaw(code) != "" || ID("door", strings.ToLower(code)) != idOf("door", code) {
				t.Fatalf("yields %q", code)
			}
		}
		if strings.Contains(fmt.Sprint(warnings, err), ann) {
			t.Fatalf("quotes a code: %s %v", warnings, err)
		}
	})
}
