package input

import (
	"encoding/binary"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/iotest"
	"time"
	"unicode/utf16"
	"unicode/utf8"
)

func write(t *testing.T, content string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func inUTF16(text string, order binary.ByteOrder) string {
	encoded, _ := binary.Append(nil, order, utf16.Encode([]rune(text)))
	return string(encoded)
}

func scan(text string) (lines string) {
	s := NewScanner(iotest.OneByteReader(strings.NewReader(text)), "")
	for line, err := s.Next(); err == nil; line, err = s.Next() {
		lines += fmt.Sprintf("%d:%s:%v ", line.Number, line.Text, line.Terminated)
	}
	return lines
}

func TestEncodingsAndLineEndings(t *testing.T) {
	for _, ending := range []string{"\n", "\r\n", "\r"} {
		text := strings.Join([]string{"a b ", "", "\tü🎫", "z"}, ending)
		marked := "\ufeff" + text
		for _, saved := range []string{text, marked, inUTF16(marked, binary.LittleEndian), inUTF16(marked, binary.BigEndian)} {
			if got, want := scan(saved), "1:a b:true 3:ü🎫:true 4:z:false "; got != want {
				t.Errorf("%q: got %q, want %q", saved, got, want)
			}
		}
	}
}

// misencoded returns files in which text is damaged, or has an encoding that we do not read.
func misencoded(text string) map[string]string {
	marked := inUTF16("\ufeff"+text, binary.LittleEndian)
	utf32, _ := binary.Append(nil, binary.LittleEndian, []rune("\ufeff"+text))
	return map[string]string{
		"UTF-16LE without a mark": inUTF16(text, binary.LittleEndian),
		"UTF-16BE without a mark": inUTF16(text, binary.BigEndian),
		"appended UTF-16":         text + "\n" + marked,
		"half a character":        marked[:len(marked)-1],
		"half a surrogate pair":   marked[:8] + "\x00\xd8" + marked[8:],
		"UTF-32":                  string(utf32),
	}
}

func TestOtherEncodingsAreRejected(t *testing.T) {
	const secret = "hunter2hunter2"
	files := misencoded(secret)
	files["Latin-1"] = secret + "\xe9"
	files["Latin-1 after a mark"] = "\ufeff" + secret + "\xe9"
	for name, content := range files {
		path := write(t, content)
		_, linesErr := ReadLines(path)
		_, textErr := ReadText(path)
		_, _, tokenErr := ReadToken(path)
		_, _, passphraseErr := ReadPassphrase(path)
		for _, err := range []error{linesErr, textErr, tokenErr, passphraseErr} {
			invalid, ok := errors.AsType[*Error](err)
			if !ok || !strings.Contains(invalid.Cause, "as UTF-8") || strings.Contains(invalid.Cause, "hunter") {
				t.Errorf("%s: %v", name, err)
			}
		}
	}
	block := string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: []byte("x")}))
	for name, content := range misencoded(block + block) {
		if _, err := ReadPEM(write(t, content)); err == nil || !strings.Contains(err.Error(), "as UTF-8") {
			t.Errorf("PEM, %s: %v", name, err)
		}
	}
}

func TestUTF8MayContainTheReplacementCharacter(t *testing.T) {
	const text = "a\ufffdb"
	for _, saved := range []string{text, "\ufeff" + text} {
		if got, err := ReadText(write(t, saved)); got != text {
			t.Errorf("%q: got %q, %v", saved, got, err)
		}
	}
}

func TestSizeLimits(t *testing.T) {
	for _, content := range []string{strings.Repeat("a", maxLineBytes+1), strings.Repeat(strings.Repeat("a", 1<<10)+"\n", maxFileBytes>>10)} {
		_, err := ReadLines(write(t, content))
		if _, ok := errors.AsType[*Error](err); !ok {
			t.Errorf("%d bytes: %v, want an *Error", len(content), err)
		}
	}
}

func TestReadToken(t *testing.T) {
	for _, c := range []struct{ content, token, message string }{
		{"\ufeff# production\r\n\r\n hunter2 # new\r\n", "hunter2", ""},
		{"# B\xfcro\nhunter2 # f\xfcr alle", "hunter2", ""},
		{"#0123456789abcdef\nhunter2", "hunter2", ""},
		{"#0123456789abcde\n", "#0123456789abcde", "line 1: a word"},
		{"\n'hunter2'", "'hunter2'", "line 2: the quotes"},
		{"ADMIN_TOKEN=hunter2", "ADMIN_TOKEN=hunter2", "line 1: the NAME="},
		{"#todo\n####################\n", "", "no token"},
		{"a\n\nhunter2\n", "", "line 3: second token"},
		{"hunter2 shop\n", "", "line 1: token contains white space"},
	} {
		token, message, err := ReadToken(write(t, c.content))
		if err != nil {
			message = err.Error()
		}
		if token != c.token || !strings.Contains(message, c.message) || (c.message == "" && message != "") || strings.Contains(message, "hunter2") {
			t.Errorf("%q: got %q, %q; want %q, %q", c.content, token, message, c.token, c.message)
		}
	}
}

func TestReadPEM(t *testing.T) {
	block := string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: []byte("x")}))
	chain := block + block
	for _, saved := range []string{
		"\ufeff" + block + "\ufeff" + block, strings.TrimSpace(block) + block, inUTF16("\ufeff"+chain, binary.LittleEndian),
		strings.ReplaceAll(chain, "\n", "\r  "), fmt.Sprintf("%q", strings.TrimSpace(chain)),
	} {
		if got, err := ReadPEM(write(t, saved)); string(got) != chain {
			t.Errorf("%q: got %q, %v", saved, got, err)
		}
	}
	if _, err := ReadPEM(write(t, "\x30\x82\x01")); err == nil {
		t.Error("a DER file was accepted")
	}
}

func TestNumbers(t *testing.T) {
	for text, want := range map[string]uint64{ // 0: rejected
		"010": 10, "+7": 7, "10_000": 1e4, "10,000": 1e4, "1 000 000": 1e6, "1.5k": 1500, "64Ki": 65536, "18446744073709551615": 1<<64 - 1,
		"": 0, "1.000": 0, "1,5": 0, "1.5": 0, "-1": 0, "1m": 0, "18446744073709551616": 0,
	} {
		if got, ok := Count(text); ok != (want > 0) || (ok && got != want) {
			t.Errorf("Count(%q) = %d, %v; want %d", text, got, ok, want)
		}
	}
	for text, want := range map[string]time.Duration{
		"30": 30 * time.Second, "1m30S": 90 * time.Second, "2 mins": 2 * time.Minute, "5 ms": 5 * time.Millisecond, "90 Days": 90 * day,
		"1d12h": 36 * time.Hour, "2 h 10 min": 130 * time.Minute, "1d 5": 0, "1h 3 months": 0, "15000w 15000w 15000w": 0,
		"-1s": 0, "3 months": 0, "10000000000": 0, "s": 0,
	} {
		if got, ok := Duration(text, time.Second); ok != (want > 0) || (ok && got != want) {
			t.Errorf("Duration(%q) = %v, %v; want %v", text, got, ok, want)
		}
	}
}

func TestServers(t *testing.T) {
	for text, want := range map[string]string{
		"a, b:1;TCP://c/ 7000,": "a:5225 b:1 c:5225 127.0.0.1:7000", `["a", 'b']`: "a:5225 b:5225", `"a,b"`: "a:5225 b:5225",
		"[::1],[::2]": "[::1]:5225 [::2]:5225", "[[::1]:1, ::2]": "[::1]:1 [::2]:5225", "https://a 10.0.0.1.80": "https://a 10.0.0.1.80",
	} {
		if got := strings.Join(Servers(text), " "); got != want {
			t.Errorf("Servers(%q) = %q, want %q", text, got, want)
		}
	}
}

func FuzzText(f *testing.F) {
	for _, seed := range []string{"a\r\n🎫\r", "\xff\xfe\x00\xd8a", `["a", b] # c`, "1,000.5k"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		scan(text)
		Servers(text)
		if !strings.Contains(text, Value(text)) {
			t.Errorf("Value = %q, which is not part of the input", Value(text))
		}
		if at, err := Time(text); err == nil && !strings.Contains(text, at.Format(time.DateOnly)) {
			t.Errorf("Time = %v", at)
		}
		if d, ok := Duration(text, time.Second); ok && d < 0 {
			t.Errorf("Duration = %v", d)
		}
		text = "\ufeff" + text
		if utf8.ValidString(text) && scan(text) != scan(inUTF16(text, binary.BigEndian)) {
			t.Error("UTF-8 and UTF-16 give different lines")
		}
	})
}
