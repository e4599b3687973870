// One node of Patroni: its settings, its process, and a connection to its PostgreSQL.

package main

import (
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"

	_ "github.com/lib/pq"
)

const (
	// A node's number in its pass is added to each of these.
	postgresPort   = 5400
	patroniAPIPort = 8000
	// PostgreSQL refuses to run as root.
	asOtherUser = "unshare --map-user=65534 --map-group=65534"
)

// templateOnce creates the database of which each node of the pass gets a copy.
var (
	templateOnce sync.Once
	templateErr  error
)

type patroniNode struct {
	site site
	name string
	// installation is the package with this node's version of Patroni.
	installation string
	number       int
	process      *process
	database     *sql.DB
}

func newPatroniNode(s site, installation string, i int) *patroniNode {
	name := fmt.Sprint("node", i)
	return &patroniNode{site: s, name: name, installation: installation, number: 2*s.index + i}
}

func (n *patroniNode) String() string { return n.name }

func (n *patroniNode) home() string { return n.site.dir + "/" + n.site.name + "-" + n.name }

func (n *patroniNode) settingsPath() string { return n.home() + ".yml" }

// start gives the node a new database. The nodes then choose the primary between them.
func (n *patroniNode) start() error {
	templateOnce.Do(func() {
		const initdb = ` "$1" --no-sync --wal-segsize=1 --locale=C --auth=trust -U admin template`
		templateErr = n.site.shell(asOtherUser+initdb, n.site.installed("postgresql/bin/initdb"))
	})
	if templateErr != nil {
		return templateErr
	}
	if err := n.site.shell(`rm -rf "$1"; cp -a template "$1"`, n.home()); err != nil {
		return err
	}
	// JSON is also YAML.
	settings, err := json.Marshal(n.settings())
	if err != nil {
		return err
	}
	if err := os.WriteFile(n.settingsPath(), settings, 0o600); err != nil {
		return err
	}
	const source = "host=127.0.0.1 port=%d user=admin dbname=postgres sslmode=disable"
	n.database, err = sql.Open("postgres", fmt.Sprintf(source, postgresPort+n.number))
	if err != nil {
		return err
	}
	// PostgreSQL ends with Patroni, because they have their own namespace of processes.
	line := strings.Fields(asOtherUser + " --pid --ipc --mount-proc --kill-child")
	line = append(line, n.site.installed(n.installation+"/bin/patroni"), n.settingsPath())
	n.process, err = startProcess(n.site.logPath("-"+n.name), nil, line...)
	return err
}

// settings leaves ttl, loop_wait and retry_timeout at their defaults.
func (n *patroniNode) settings() map[string]any {
	type section = map[string]any
	api := fmt.Sprint("127.0.0.1:", patroniAPIPort+n.number)
	database := fmt.Sprint("127.0.0.1:", postgresPort+n.number)
	var hosts []string
	for member := range labSize {
		hosts = append(hosts, fmt.Sprint("127.0.0.1:", clientPort+member))
	}
	user := section{"username": "admin"}
	return section{
		"scope":   n.site.name,
		"name":    n.name,
		"restapi": section{"listen": api, "connect_address": api},
		"etcd3":   section{"hosts": hosts},
		"postgresql": section{
			"listen":          database,
			"connect_address": database,
			"bin_dir":         n.site.installed("postgresql/bin"),
			"data_dir":        n.home(),
			"pgpass":          n.home() + ".pass",
			"authentication":  section{"superuser": user, "replication": user},
			"parameters": section{
				"unix_socket_directories":    "",
				"dynamic_shared_memory_type": "mmap",
				"shared_buffers":             "4MB",
				"autovacuum":                 "off",
			},
		},
	}
}

func (n *patroniNode) stop() (err error) {
	if n.database != nil {
		err = n.database.Close()
	}
	return errors.Join(err, n.process.kill())
}

// write commits a transaction, which only a primary can do. It has no time limit, because a busy
// machine must not look like a demotion.
func (n *patroniNode) write() error {
	var wrote bool
	const query = "select case when pg_is_in_recovery() then false else txid_current() > 0 end"
	if err := n.database.QueryRow(query).Scan(&wrote); err != nil {
		return err
	}
	if !wrote {
		return errors.New("PostgreSQL is read-only")
	}
	return nil
}

func (n *patroniNode) checkStreaming(ctx context.Context) error {
	var replicas int
	const query = "select count(*) from pg_stat_replication where state = 'streaming'"
	if err := n.database.QueryRowContext(ctx, query).Scan(&replicas); err != nil {
		return err
	}
	if replicas == 0 {
		return fmt.Errorf("no replica follows %s", n)
	}
	return nil
}
