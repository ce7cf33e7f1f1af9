package diskpace

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"

	"golang.org/x/sys/unix"
)

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

func TestWritebackLeavesOneStepDirty(t *testing.T) {
	file, err := os.Create(filepath.Join(t.TempDir(), "large"))
	must(t, err)
	defer func() { must(t, file.Close()) }()
	block := make([]byte, stepBytes/4)
	writeback := &Writeback{Path: file.Name()}
	for range 4*3 + 1 {
		_, err := file.Write(block)
		_, uncounted := writeback.Write(block)
		must(t, err, uncounted)
	}
	var pages unix.Cachestat_t
	if err := unix.Cachestat(uint(file.Fd()), &unix.CachestatRange{}, &pages, 0); err != nil {
		t.Skipf("needs cachestat, of Linux 6.5: %v", err)
	}
	if dirty := int(pages.Dirty) * os.Getpagesize(); dirty > stepBytes {
		t.Errorf("%d bytes are dirty, want at most %d", dirty, stepBytes)
	}
}

// freed deletes a file of four steps after share has seen it, and returns its size before each step of Free.
func freed(t *testing.T, hurryAfter int, share func(path string)) (steps []int64) {
	file, err := os.Create(filepath.Join(t.TempDir(), "old"))
	must(t, err, file.Truncate(4*stepBytes))
	share(file.Name())
	must(t, os.Remove(file.Name()))
	synctest.Test(t, func(t *testing.T) {
		Free(file, func() bool {
			info, err := file.Stat()
			must(t, err)
			steps = append(steps, info.Size()/stepBytes)
			return len(steps) > hurryAfter
		})
	})
	if err := file.Close(); !errors.Is(err, os.ErrClosed) {
		t.Errorf("the file was left open: %v", err)
	}
	return steps
}

func TestFreeShrinksInStepsUntilItIsHurried(t *testing.T) {
	for hurryAfter, want := range map[int][]int64{9: {4, 3, 2}, 1: {4, 3}} {
		if got := freed(t, hurryAfter, func(string) {}); !slices.Equal(got, want) {
			t.Errorf("hurried after %d steps: sizes %v, want %v", hurryAfter, got, want)
		}
	}
	Free(nil, nil)
}

func TestFreeKeepsWhatOthersCanRead(t *testing.T) {
	for name, share := range map[string]func(path string) (*os.File, error){
		"a reader": os.Open,
		"a hard link": func(path string) (*os.File, error) {
			return nil, os.Link(path, path+".link")
		},
	} {
		var reader *os.File
		steps := freed(t, 9, func(path string) {
			var err error
			reader, err = share(path)
			must(t, err)
		})
		_ = reader.Close()
		if len(steps) > 0 {
			t.Errorf("with %s, the file was shrunk: %v", name, steps)
		}
	}
}
