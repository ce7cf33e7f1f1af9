package main

import "syscall"

// nodeAttributes makes the kernel end the node even if the shop is killed.
func nodeAttributes() *syscall.SysProcAttr { return &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL} }
