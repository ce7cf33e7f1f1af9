package deploy

import (
	"bytes"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
)

// insideImage is set in the process that tries the image in namespaces of its own; its value is the folder of the image's files.
const insideImage = "TICKETING_TEST_IMAGE"

// TestImage runs what the Dockerfile makes, without a container engine: nothing but the two programs and their settings, read-only, as its
// user. A lock is taken, the health check passes, and SIGTERM ends it with 0.
func TestImage(t *testing.T) {
	if image := os.Getenv(insideImage); image != "" {
		tryImage(t, image)
		return
	}
	if testing.Short() {
		t.Skip("builds both programs")
	}
	if os.Getuid() != 0 {
		t.Skip("needs root")
	}
	for _, tool := range []string{"unshare", "ip"} {
		if _, err := exec.LookPath(tool); err != nil {
			t.Skip("needs " + tool)
		}
	}
	image := t.TempDir()
	build := exec.Command("go", "build", "-trimpath", "-buildvcs=false", "-o", image+"/", "../cmd/ticketingd", "../cmd/ticketing")
	build.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("go build: %v\n%s", err, out)
	}
	if err := os.Mkdir(filepath.Join(image, "data"), 0o700); err != nil {
		t.Fatal(err)
	}
	for _, m := range regexp.MustCompile(`(?m)^COPY deploy/(\S+) (/\S+)$`).FindAllStringSubmatch(string(read(t, "Dockerfile")), -1) {
		if err := os.WriteFile(filepath.Join(image, m[2]), read(t, m[1]), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	cmd := exec.Command("unshare", "--mount", "--net", "--pid", "--fork", "--kill-child", os.Args[0], "-test.run=^TestImage$", "-test.v")
	cmd.Env = append(os.Environ(), insideImage+"="+image)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("in the image: %v\n%s", err, out)
	}
}

func tryImage(t *testing.T, image string) {
	file := string(read(t, "Dockerfile"))
	line := func(pattern string) string {
		m := regexp.MustCompile(`(?m)^` + pattern + `$`).FindStringSubmatch(file)
		if m == nil {
			t.Fatalf("Dockerfile: no line %s", pattern)
		}
		return m[1]
	}
	in := func(command string) *exec.Cmd {
		var words []string
		if err := json.Unmarshal([]byte(command), &words); err != nil {
			t.Fatalf("Dockerfile: %s: %v", command, err)
		}
		cmd := exec.Command("chroot", append([]string{"--userspec=" + line(`USER (.*)`), image}, words...)...)
		cmd.Env = []string{line(`ENV (.*)`), "TICKETING_CLIENT_TOKENS=0123456789abcdef",
			"CLUSTER=127.0.0.1:1"} // somebody else's
		return cmd
	}
	user, _, _ := strings.Cut(line(`USER (.*)`), ":")
	run(t, "ip", "link", "set", "lo", "up")
	run(t, "mount", "--bind", image, image)
	run(t, "mount", "-o", "remount,bind,ro", image)
	run(t, "mount", "-t", "tmpfs", "-o", "mode=700,uid="+user, "none", filepath.Join(image, line(`VOLUME (.*)`)))

	daemon := in(line(`ENTRYPOINT (.*)`))
	var said bytes.Buffer
	daemon.Stdout, daemon.Stderr = &said, &said
	if err := daemon.Start(); err != nil {
		t.Fatal(err)
	}
	lock(t, "0123456789abcdef")
	if out, err := in(line(`HEALTHCHECK .* CMD (.*)`)).CombinedOutput(); err != nil {
		t.Errorf("the health check: %v\n%s", err, out)
	}
	if stored, err := os.ReadDir(filepath.Join(image, line(`VOLUME (.*)`))); len(stored) == 0 {
		t.Errorf("nothing is stored in the volume: %v", err)
	}
	_ = daemon.Process.Signal(syscall.SIGTERM)
	if err := daemon.Wait(); err != nil {
		t.Errorf("the daemon ended with %v:\n%s", err, said.String())
	}
}
