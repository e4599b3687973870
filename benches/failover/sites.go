// A witness or a standby at a distant site.
//
// Packets to farHost go into a tunnel device. mirror returns them after half a round trip, with
// their addresses exchanged. So a connection to farHost reaches this machine, at any port, with all
// the delays and refusals of a distant one.

package main

import (
	"bytes"
	"context"
	"fmt"
	"log"
	"math/rand/v2"
	"os"
	"strings"
	"syscall"
	"time"
	"unsafe"
)

const (
	// A server with one of these names has a distant member of that kind.
	witness = "witness"
	standby = "standby"

	nearHost  = "10.9.0.1"
	farHost   = "10.9.0.2"
	roundTrip = 100 * time.Millisecond
	// Beyond the mirror, a packet's time to live is this plus the number of its sender.
	firstTTL = 100
)

// hasDistantMember reports whether the last member is a witness or a standby.
func (j job) hasDistantMember() bool { return j.Server == witness || j.Server == standby }

// openMirror creates the tunnel. All connections of the distant member go through it.
func (c *cluster) openMirror(distant int) error {
	const script = `ip tuntap add far mode tun; ip address add "$1/24" dev far
		ip link set far up mtu 9000 txqueuelen 10000; nft "$2"`
	rules := fmt.Sprintf(`add table ip sites
		add chain ip sites detour { type nat hook output priority -100; }
		add chain ip sites senders { type filter hook output priority 0; }
		add rule ip sites detour meta skuid %d ip daddr %s dnat to %s`,
		firstUser+distant, nearHost, farHost)
	for member := range distant + 1 {
		const rule = "\nadd rule ip sites senders meta skuid %d ip daddr %s ip ttl set %d"
		rules += fmt.Sprintf(rule, firstUser+member, farHost, firstTTL+member)
	}
	if err := c.shell(script, nearHost, rules); err != nil {
		return err
	}
	descriptor, err := syscall.Open("/dev/net/tun", syscall.O_RDWR|syscall.O_CLOEXEC, 0)
	if err != nil {
		return err
	}
	request := struct {
		name  [16]byte
		flags uint16
		_     [22]byte
	}{name: [16]byte{'f', 'a', 'r'}, flags: syscall.IFF_TUN | syscall.IFF_NO_PI}
	_, _, errno := syscall.Syscall(syscall.SYS_IOCTL, uintptr(descriptor), syscall.TUNSETIFF,
		uintptr(unsafe.Pointer(&request)))
	if errno != 0 {
		return fmt.Errorf("attaching to the tunnel: %w", errno)
	}
	go mirror(os.NewFile(uintptr(descriptor), "tunnel"))
	return nil
}

// mirror serves the tunnel. Its failure ends the run.
func mirror(tunnel *os.File) {
	type packet struct {
		data []byte
		due  time.Time
	}
	inFlight := make(chan packet, 1<<16)
	go func() {
		for packet := range inFlight {
			time.Sleep(time.Until(packet.due))
			if _, err := tunnel.Write(packet.data); err != nil {
				log.Fatal(err)
			}
		}
	}()
	buffer := make([]byte, 64<<10)
	for {
		n, err := tunnel.Read(buffer)
		if err != nil {
			log.Fatal(err)
		}
		if isIPv4 := buffer[0]>>4 == 4; isIPv4 {
			// The checksums do not depend on the order of the two addresses.
			data := bytes.Clone(buffer[:n])
			copy(data[12:16], buffer[16:20])
			copy(data[16:20], buffer[12:16])
			// A fixed delay is a multiple of the load's interval. The distant member would then
			// always use the cores and the disk at the moment of a later put.
			delay := roundTrip/2 - interval/2 + rand.N(interval)
			inFlight <- packet{data, time.Now().Add(delay)}
		}
	}
}

// addDistantMember adds and starts member i, and returns when it is ready.
func (c *cluster) addDistantMember(i int, peers []string) error {
	peerURL := fmt.Sprintf("http://%s:%d", farHost, peerPort+i)
	// This is refused until the members have been connected for five seconds.
	err := eventually(func(context.Context) error {
		return c.quorate("member", "add", fmt.Sprint("m", i), "--"+c.Server, "--peer-urls="+peerURL)
	})
	if err != nil {
		return err
	}
	peers = append(peers, fmt.Sprintf("m%d=%s", i, peerURL))
	err = c.startMember(i, strings.Join(peers, ","), peerPort, sharedDisk, "--"+c.Server,
		"--initial-cluster-state=existing", "--initial-advertise-peer-urls="+peerURL)
	if err != nil {
		return err
	}
	return c.awaitLog(i, "ready to")
}

// quorate runs a command of the server's program against member 0.
func (c *cluster) quorate(arguments ...string) error {
	const script = `export ETCDCTL_ENDPOINTS="$1"; shift; ln -sf etcd quorate; ./quorate "$@"`
	return c.shell(script, append([]string{url(clientPort)}, arguments...)...)
}

// awaitLog waits for up to a minute until the log of a member has this text.
func (c *cluster) awaitLog(member int, text string) error {
	for began := time.Now(); time.Since(began) < time.Minute; time.Sleep(20 * time.Millisecond) {
		content, err := os.ReadFile(c.logPath(member))
		if err != nil || bytes.Contains(content, []byte(text)) {
			return err
		}
	}
	return fmt.Errorf("m%d has not logged %q", member, text)
}
