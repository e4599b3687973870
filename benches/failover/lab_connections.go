// Finds out to which members a program is connected.

package main

import (
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"time"
)

// Listing the sockets needs much processor time. So programs that ask at once share one list.
const socketListLife = 500 * time.Millisecond

var (
	// socketLine finds the remote port and the process in a line of ss.
	socketLine = regexp.MustCompile(`:(\d+) +users:.*?pid=(\d+)`)

	socketList struct {
		sync.Mutex
		text string
		made time.Time
	}
)

// connectionsOf counts the connections to each member of the processes that have this argument.
func connectionsOf(argument string) (counts [labVoters]int, err error) {
	sockets, err := listSockets()
	if err != nil {
		return counts, err
	}
	isOwner := map[string]bool{}
	for _, match := range socketLine.FindAllStringSubmatch(sockets, -1) {
		port, err := strconv.Atoi(match[1])
		if err != nil {
			return counts, err
		}
		pid := match[2]
		if _, isKnown := isOwner[pid]; !isKnown {
			// The process may have ended meanwhile, and its connections with it.
			arguments, err := os.ReadFile("/proc/" + pid + "/cmdline")
			isOwner[pid] = err == nil && strings.Contains(string(arguments), argument)
		}
		if isOwner[pid] {
			counts[port-clientPort]++
		}
	}
	return counts, nil
}

// listSockets returns a line for each connection to the client port of a member.
func listSockets() (string, error) {
	socketList.Lock()
	defer socketList.Unlock()
	if time.Since(socketList.made) > socketListLife {
		filter := fmt.Sprintf("dport >= :%d and dport < :%d", clientPort, clientPort+labSize)
		output, err := exec.Command("ss", "--no-header", "--tcp", "--numeric", "--processes",
			"state", "established", filter).Output()
		if err != nil {
			return "", fmt.Errorf("ss: %w", err)
		}
		socketList.text, socketList.made = string(output), time.Now()
	}
	return socketList.text, nil
}
