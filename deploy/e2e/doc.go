// Package e2e tests the image, compose.yaml, the chart and docs/KUBERNETES.md on real engines. It
// has only tests, which the script ./run starts in a sandbox.
//
// They run on Kubernetes 1.34 with Helm 4.2, over IPv4. The installation, the upgrade from the latest
// release and its rollback also run with Helm 3.19. The disruptions run under load, with the history
// checker. In an upgrade, a drain or a rotation, no request of an admitted buyer may fail. A sync is
// tested as `helm template | kubectl apply`.
//
// The tests never use the default Docker socket or kubeconfig, and skip unless these are set:
//
//	TICKETING_TEST_DOCKER_HOST  an engine on this machine, such as unix:///var/run/docker.sock
//	TICKETING_TEST_KUBECONFIG   the absolute path of a cluster's kubeconfig
//	TICKETING_TEST_LOAD_IMAGE   a command that gives the cluster an archive: kind load image-archive
//
// Some scenarios also need these, which ./run provides:
//
//	TICKETING_TEST_HELM3        the path of Helm 3
//	TICKETING_TEST_TRAEFIK      the path of Traefik for Linux
//
// One copies /usr/bin/php and its libraries into an image, so it needs Linux. Another
// signals a member's process, so it needs root and nodes that share this machine's kernel.
//
// Name only engines that you can throw away. The tests replace the images' tags, and the engine
// pulls the Go image. Those named TestScenario need three nodes, which they cordon.
package e2e
