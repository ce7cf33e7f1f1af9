package manual_test

import (
	"os"
	"regexp"
	"testing"
)

// TestOldestVersions compares the table in CLIENTS.md with each package's metadata. A framework is
// optional and has no metadata, so its oldest version is the one that the tests install.
func TestOldestVersions(t *testing.T) {
	for _, c := range []struct{ name, path, pattern string }{
		{"Go", "go.mod", `(?m)^go (\d+\.\d+)`},
		{"Go", "client/metrics/go.mod", `(?m)^go (\d+\.\d+)`},
		{"Go", "client/tracing/go.mod", `(?m)^go (\d+\.\d+)`},
		{"Ruby", "ruby/ticketing.gemspec", `required_ruby_version = ">= ([\d.]+)"`},
		{"ActiveRecord", "scripts/test-ruby", `active_record=([\d.]+)`},
		{"Python", "python/pyproject.toml", `requires-python = ">=([\d.]+)"`},
		{"Django", "scripts/test-python", `Django==(\d+\.\d+)`},
		{"Django", "examples/django/requirements.txt", `Django==(\d+\.\d+)`},
		{"SQLAlchemy", "scripts/test-python", `SQLAlchemy\[asyncio\]==(\d+\.\d+)`},
		{"JDK", "java/pom.xml", `<maven.compiler.release>(\d+)<`},
		{"Spring Boot", "java/pom.xml", `<spring-boot.version>(\d+\.\d+)`},
	} {
		documented := firstGroup(t, "CLIENTS.md", `(?m)^\| \[?tested .*\b`+c.name+` ([\d.]+)`)
		declared := firstGroup(t, "../"+c.path, c.pattern)
		if documented != declared {
			t.Errorf("the oldest %s is %s in CLIENTS.md, but %s in %s", c.name, documented, declared, c.path)
		}
	}
}

func firstGroup(t *testing.T, path, pattern string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	match := regexp.MustCompile(pattern).FindSubmatch(text)
	if match == nil {
		t.Fatalf("nothing in %s matches %s", path, pattern)
	}
	return string(match[1])
}
