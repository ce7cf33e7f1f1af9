package e2e

// composeStep returns a script that runs a block of "With Compose" in RECOVERY.md.
func (s *shell) composeStep(backup, block string) string {
	s.t.Helper()
	return s.inFreshShell("service=two grace=0 ADMIN_TOKEN=admin-"+exampleToken+" backup="+backup, block)
}

// wantSemaphores checks how many semaphores a backup holds.
func (s *shell) wantSemaphores(backup, want string) {
	s.t.Helper()
	report := s.run("cat " + backup + " | docker run --rm -i --entrypoint /ticketingd ticketing recover --strict -")
	if got := s.find(report, `^semaphores: +(\d+)`); got != want {
		s.t.Fatalf("%s has %s semaphores, want %s", backup, got, want)
	}
}

// recoverCompose follows RECOVERY.md with an outdated backup. Two volumes have a later state, and the third cannot be copied.
func (s *shell) recoverCompose() {
	s.t.Helper()
	empty := s.printed("compose-empty")
	s.run(s.composeStep("old.tgz", s.printed("compose-save")))
	s.wantSemaphores("old.tgz", "1")
	s.refuses(s.composeStep("old.tgz", empty), "a node is running, so nothing was deleted")
	s.await("compose exec -T one /ticketing semaphore set later --capacity 1")
	s.await(`compose exec -T two /ticketing status --json | grep '"semaphores": *2'`)
	s.await(`compose exec -T one /ticketing status --json | grep '"semaphores": *2'`)

	// Without its container, nothing but the steps protects a volume.
	s.run("compose rm --stop --force one two", "compose stop three")
	s.run("echo damaged >identity.json", `docker cp identity.json "$(compose ps --all --quiet three):/data/"`)
	refusal := s.run("! " + s.composeStep("old.tgz", empty) + " 2>&1")
	advice := s.find(refusal, `three could not be copied, so nothing was deleted.*\n.*\n +(docker .*)`)
	s.run("docker volume inspect ${id}_one ${id}_two ${id}_three")
	s.run("export COMPOSE_FILE=deploy/compose.yaml", advice)
	s.run(s.composeStep("old.tgz", empty))
	s.wantSemaphores("deleted-one-*.tgz", "2")
	s.wantSemaphores("deleted-two-*.tgz", "2")

	// The nodes have now started, but never joined a cluster.
	s.run("compose stop one two three", s.composeStep("old.tgz", empty))
	s.run(`test "$(ls deleted-* | wc -l)" = 2`)

	s.run(s.composeStep("$(ls deleted-two-*)", s.printed("compose-send")))
	s.await("compose exec -T one /ticketing semaphore resume later")
	s.await("compose exec -T one /ticketing semaphore resume door")
	s.await(enterLocalGate)
}

// emptyComposeWithoutContainers checks that the steps copy three intact volumes, and keep the gate's, which no container protects.
func (s *shell) emptyComposeWithoutContainers() {
	s.t.Helper()
	s.run("rm deleted-*", "COMPOSE_PROFILES=gate "+s.composeStep("old.tgz", s.printed("compose-empty")))
	s.run(`test "$(ls deleted-* | wc -l)" = 3`, "docker volume inspect ${id}_gate")
}
