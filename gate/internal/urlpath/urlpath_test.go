package urlpath

import "testing"

func TestOnlyPathsThatAllServersReadAlikeAreClean(t *testing.T) {
	for want, paths := range map[bool][]string{
		true: {"/", "/a", "/a/", "/a/b", "/a.", "/.a", "/a..b", "/.../", "/a b", "/100%", "/%2", "/%2g", "/%g2"},
		false: {
			"", "//", "//a", "/a//", "/a//b", "/.", "/./", "/a/.", "/a/./", "/a/./b", "/..", "/a/..", "/a/../", "/a/../b",
			"/%2e", "/%2E/a", "/a%2fb", "/%%41", `/\a`, `/a\`, "/;a", "/a;", "/a/..;/b", "/\x00", "/a\t", "/a\nb", "/a\x7f", "/a\u0085",
		},
	} {
		for _, path := range paths {
			if IsClean(path) != want {
				t.Errorf("%q: clean %t", path, !want)
			}
		}
	}
}
