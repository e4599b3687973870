// Stops and restarts members, and controls which of them the clients can reach.

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"syscall"
	"time"
)

// stopLimit is how long a member may take to exit after a signal.
const stopLimit = time.Minute

// stopMember returns when the member has exited.
func (c *cluster) stopMember(member int, number syscall.Signal) error {
	if err := c.processes[member].Signal(number); err != nil {
		return err
	}
	for began := time.Now(); time.Since(began) < stopLimit; time.Sleep(20 * time.Millisecond) {
		if exited, err := c.reap(member); exited || err != nil {
			return err
		}
	}
	return fmt.Errorf("m%d still runs %v after the signal %q", member, stopLimit, number)
}

// reap reports whether a member has exited. If so, it must be restarted before the next call.
func (c *cluster) reap(member int) (bool, error) {
	pid, err := syscall.Wait4(c.processes[member].Pid, nil, syscall.WNOHANG, nil)
	return pid > 0, err
}

// restartMember returns when the member has accepted a write.
func (c *cluster) restartMember(member int) error {
	if err := c.launch(member, os.O_APPEND); err != nil {
		return err
	}
	return c.awaitService(member)
}

func (c *cluster) awaitService(member int) error {
	if isWitness := member == len(c.clients); isWitness {
		return nil
	}
	err := eventually(func(ctx context.Context) error {
		// Without this, the client would connect only after its growing pause.
		c.clients[member].ActiveConnection().ResetConnectBackoff()
		ctx, cancel := context.WithTimeout(ctx, 500*time.Millisecond)
		defer cancel()
		return put(ctx, c.clients[member], readKey)
	})
	if err != nil {
		return fmt.Errorf("m%d does not serve: %w", member, err)
	}
	return nil
}

// restartExited restarts the members that have exited without a signal, and returns them.
func (c *cluster) restartExited() (members []int, err error) {
	for member := range labVoters {
		exited, err := c.reap(member)
		if exited {
			members = append(members, member)
			err = c.launch(member, os.O_APPEND)
		}
		if err != nil {
			return members, err
		}
	}
	for member := range labSize {
		err = errors.Join(err, c.awaitService(member))
	}
	return members, err
}

func (c *cluster) repairNetwork() error { return c.shell("nft flush chain ip failover cuts") }

// withOnlyFirstMember closes and refuses the clients' connections to members 1 and 2 during a step.
//
// Most clients choose a member at random for a watch or a lease, and stay there. This moves them to
// the member that the fault will hit, without a change to their settings.
func (c *cluster) withOnlyFirstMember(step func()) error { return c.withoutMembers(1, 2, step) }

// withoutMembers closes and refuses the clients' connections to a range of members during a step.
func (c *cluster) withoutMembers(first, last int, step func()) error {
	const script = `nft add rule ip failover cuts tcp dport "$1-$2" reject with tcp reset
		ss --kill --tcp dport ">=" ":$1" and dport "<=" ":$2"`
	if err := c.shell(script, fmt.Sprint(clientPort+first), fmt.Sprint(clientPort+last)); err != nil {
		return err
	}
	step()
	err := c.repairNetwork()
	for _, client := range c.clients {
		client.ActiveConnection().ResetConnectBackoff()
	}
	return err
}

// startingAt lists the members that serve clients, beginning with this one.
func startingAt(first int) (members []int) {
	for i := range labSize {
		members = append(members, (first+i)%labSize)
	}
	return members
}
