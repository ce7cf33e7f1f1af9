package hotrow

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

func TestDjangoRecipeFitsAnyApp(t *testing.T) {
	if os.Getenv("HOT_ROW_FRAMEWORKS") == "" {
		t.Skip("the frameworks are not set up: run scripts/test hot-row")
	}
	recipe, err := os.ReadFile("sale.py")
	must(t, err)
	project := t.TempDir()
	must(t, os.Mkdir(filepath.Join(project, "venue"), 0o700))
	for name, source := range map[string]string{
		"settings.py":       `INSTALLED_APPS = ["venue"]`,
		"venue/__init__.py": "",
		"venue/models.py":   "from .sale import Order, Stock",
		"venue/sale.py":     string(recipe),
	} {
		must(t, os.WriteFile(filepath.Join(project, name), []byte(source), 0o600))
	}
	manage := func(arguments ...string) *exec.Cmd {
		cmd := exec.CommandContext(t.Context(), "python3", append([]string{"-B", "-m", "django"}, arguments...)...)
		cmd.Env = append(os.Environ(), "PYTHONPATH="+project+":"+root+"/python/src", "DJANGO_SETTINGS_MODULE=settings")
		return cmd
	}
	run(t, manage("makemigrations", "venue"))

	migration, err := os.ReadFile(filepath.Join(project, "venue/migrations/0001_initial.py"))
	must(t, err)
	if !strings.Contains(string(migration), "venue.stock") {
		t.Errorf("the order does not refer to this app's stock:\n%s", migration)
	}

	// The drivers' protocol has only whole quantities.
	output, err := manage("shell", "-c", "from venue.sale import Sale; Sale(None, 1, 1).sell('half', 1.5)").CombinedOutput()
	if !strings.Contains(string(output), "ValueError: the quantity must be positive and whole") {
		t.Errorf("a fractional quantity ended with %v:\n%s", err, output)
	}
}

// The class path of the other tests has the client's optional libraries, which a new project lacks.
func TestSpringRecipeImportsOnlyTheStarterAndTheClient(t *testing.T) {
	recipe, err := os.ReadFile("Sale.java")
	must(t, err)
	provided := regexp.MustCompile(`^import (java|org\.springframework|org\.hibernate|io\.github\.ticketinggo)\.`)
	for line := range strings.Lines(string(recipe)) {
		if strings.HasPrefix(line, "import ") && !provided.MatchString(line) {
			t.Errorf("a new Spring Boot project cannot %s", line)
		}
	}
}
