package deploy

import (
	"bytes"
	"crypto/x509"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"syscall"
	"testing"
)

// insideImage is set in the process that tries the image in namespaces of its own; its value is the folder of the image's files.
const insideImage = "TICKETING_TEST_IMAGE"

// TestImage runs what the Dockerfile makes, without a container engine: nothing but its files, read-only, as its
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
	buildImage(t, image)
	checkNotices(t, filepath.Join(image, "licenses/THIRD_PARTY_NOTICES"), filepath.Join(image, "ticketingd"), filepath.Join(image, "ticketing"))
	if !x509.NewCertPool().AppendCertsFromPEM(read(t, filepath.Join(image, "etc/ssl/certs/ca-certificates.crt"))) {
		t.Error("the image has no CA roots where Go looks for them")
	}
	run(t, "mkdir", filepath.Join(image, "dev"), filepath.Join(image, "proc")) // as a container engine does
	cmd := exec.Command("unshare", "--mount", "--net", "--pid", "--fork", "--kill-child", os.Args[0], "-test.run=^TestImage$", "-test.v")
	cmd.Env = append(os.Environ(), insideImage+"="+image)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("in the image: %v\n%s", err, out)
	}
}

// buildImage runs the Dockerfile's build commands and copies its files into image. This machine stands in for the build stage.
func buildImage(t *testing.T, image string) {
	file := strings.ReplaceAll(string(read(t, "Dockerfile")), "\\\n", "")
	intoImage := strings.NewReplacer("/out/", `"$IMAGE"/`, " /data", ` "$IMAGE"/data`)
	for _, m := range regexp.MustCompile(`(?m)^RUN (.*/out/.*)$`).FindAllStringSubmatch(file, -1) {
		build := exec.Command("sh", "-c", intoImage.Replace(m[1]))
		build.Dir = ".."
		build.Env = append(os.Environ(), "IMAGE="+image, "TARGETOS=linux", "TARGETARCH="+runtime.GOARCH, "VERSION=")
		if out, err := build.CombinedOutput(); err != nil {
			t.Fatalf("%s: %v\n%s", m[0], err, out)
		}
	}
	for _, m := range regexp.MustCompile(`(?m)^COPY (?:deploy/|--from=build )(\S*[^/ ]) (/\S+)$`).FindAllStringSubmatch(file, -1) {
		run(t, "install", "-D", "-m", "644", m[1], filepath.Join(image, m[2]))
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

	run(t, "mount", "-t", "proc", "-o", "ro", "proc", filepath.Join(image, "proc"))
	run(t, "mount", "-t", "tmpfs", "none", filepath.Join(image, "dev"))
	run(t, "mknod", "-m", "666", filepath.Join(image, "dev/null"), "c", "1", "3")
	// A gate has a volume of its own, and would refuse the daemon's.
	run(t, "mount", "-t", "tmpfs", "-o", "mode=700,uid="+user, "none", filepath.Join(image, line(`VOLUME (.*)`)))
	gate := in(`["/ticketing"]`)
	gate.Args = append(gate.Args, strings.Fields(line(`# +(gate --listen .*)`))...)
	tryGate(t, gate, "127.0.0.1:8080", func() {
		if out, err := in(line(`HEALTHCHECK .* CMD (.*)`)).CombinedOutput(); err != nil {
			t.Errorf("the health check of a gate: %v\n%s", err, out)
		}
	})
}
