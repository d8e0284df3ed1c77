package serve

import (
	"bytes"
	"crypto/rand"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"time"

	"graven/cluster"
	"graven/cluster/mesh"
	"graven/cmd/graven/internal/cli"
)

// A ticket is a folder that makes a machine a node of a cluster: who it is, whom it asks, and what
// it shows to its peers. It is carried there once, by a way that keeps it secret.
//
//	cluster.json   the cluster, this node, and the founders or, of a node that joins, whom it can ask
//	ca.pem         the authority that all nodes believe
//	node.pem       the node's certificate
//	node.key       its key, for its owner alone
//
// The authority's own folder has cluster.json, ca.pem and ca.key. Who has that key can make nodes,
// so it is kept apart, and only graven cluster add needs it.
const (
	ticketFile    = "cluster.json"
	authorityCert = "ca.pem"
	authorityKey  = "ca.key"
	nodeCert      = "node.pem"
	nodeKey       = "node.key"
	authorityDir  = "authority"
)

// ticketYears is how long a node's certificate lasts.
const ticketYears = 10

// ticket is what cluster.json says.
type ticket struct {
	Cluster  string           `json:"cluster"` // 32 hexadecimal digits
	Self     *cluster.Member  `json:"self,omitempty"`
	Founders []cluster.Member `json:"founders,omitempty"`
	Known    []cluster.Member `json:"known,omitempty"`
	Shards   int              `json:"shards,omitempty"` // of each region; the same for all founders
}

func (t *ticket) id() (id [16]byte, err error) {
	b, err := hex.DecodeString(t.Cluster)
	if err != nil || len(b) != len(id) {
		return id, fmt.Errorf("cluster %q: expected 32 hexadecimal digits", t.Cluster)
	}
	return [16]byte(b), nil
}

// readTicket reads cluster.json of a folder.
func readTicket(dir string) (*ticket, error) {
	name := filepath.Join(dir, ticketFile)
	b, err := cli.ReadListFile(name)
	if err != nil {
		return nil, err
	}
	t := &ticket{}
	if err := json.Unmarshal(b, t); err != nil {
		return nil, cli.Usage("%s: line %d: %w", name, lineOfJSONError(b, err), err)
	}
	if _, err := t.id(); err != nil {
		return nil, cli.Usage("%s: %w", name, err)
	}
	return t, nil
}

// lineOfJSONError returns the line of text at which json.Unmarshal failed with err.
func lineOfJSONError(text []byte, err error) int {
	var offset int64 // just after the wrong byte
	if syntax := (*json.SyntaxError)(nil); errors.As(err, &syntax) {
		offset = syntax.Offset
	} else if mismatch := (*json.UnmarshalTypeError)(nil); errors.As(err, &mismatch) {
		offset = mismatch.Offset
	}
	return bytes.Count(text[:max(offset-1, 0)], []byte("\n")) + 1
}

// authority signs the certificates of nodes.
type authority struct{ cert, key []byte }

func newAuthority(cluster [16]byte) (a authority, err error) {
	a.cert, a.key, err = mesh.NewAuthority(rand.Reader, time.Now(), cluster)
	return a, err
}

func readAuthority(dir string) (a authority, err error) {
	if a.cert, err = cli.ReadListFile(filepath.Join(dir, authorityCert)); err == nil {
		a.key, err = cli.ReadListFile(filepath.Join(dir, authorityKey))
	}
	return a, err
}

// write writes the ticket of a node.
func (a authority) write(dir string, t *ticket) error {
	host, _, err := net.SplitHostPort(t.Self.Address)
	if err != nil {
		return err
	}
	cert, key, err := mesh.Issue(rand.Reader, time.Now(), a.cert, a.key, t.Self.Name, []string{host}, ticketYears*365*24*time.Hour)
	if err != nil {
		return cli.Usage("node %q: %w", t.Self.Name, err)
	}
	return writeFolder(dir, t, map[string][]byte{authorityCert: a.cert, nodeCert: cert, nodeKey: key})
}

// writeFolder makes a folder for its owner alone.
func writeFolder(dir string, t *ticket, files map[string][]byte) error {
	text, err := json.MarshalIndent(t, "", "  ")
	if err != nil {
		return err
	}
	files[ticketFile] = append(text, '\n')
	if err := os.Mkdir(dir, 0o700); err != nil {
		return err
	}
	for name, content := range files {
		err = errors.Join(err, os.WriteFile(filepath.Join(dir, name), content, 0o600))
	}
	return err
}

// parseNode reads what --node says: NAME=HOST:PORT[,region=REGION][,api=URL].
func parseNode(text string) (m cluster.Member, err error) {
	name, rest, ok := strings.Cut(text, "=")
	address, more, _ := strings.Cut(rest, ",")
	if !ok || name == "" {
		return m, cli.Usage("--node %q: expected NAME=HOST:PORT, such as a=10.0.0.1:7412", text)
	}
	m = cluster.Member{Name: name, Address: address}
	for field := range strings.SplitSeq(more, ",") {
		key, value, _ := strings.Cut(field, "=")
		switch {
		case field == "":
		case key == "region" && value != "":
			m.Region = value
		case key == "api" && value != "":
			m.API = value
		default:
			return m, cli.Usage("--node %q: unknown option %q; expected region=REGION or api=URL", text, field)
		}
	}
	return m, checkNode(m)
}

// checkNode refuses what no node can be reached by.
func checkNode(m cluster.Member) error {
	if host, port, err := net.SplitHostPort(m.Address); err != nil || host == "" || port == "" || port == "0" {
		return cli.Usage("node %q: address %q: expected a host and a port that the other nodes can reach, such as 10.0.0.1:7412", m.Name, m.Address)
	}
	if u, err := url.Parse(m.API); m.API != "" && (err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https") {
		return cli.Usage("node %q: api %q: expected a URL such as https://a.example.com:7410", m.Name, m.API)
	}
	return nil
}
