package serve

import (
	"bytes"
	"crypto/ed25519"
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

	"graven/cmd/graven/internal/cli"
	"graven/internal/cluster"
	"graven/internal/cluster/mesh"
	"graven/internal/util/private"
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
// so it is kept apart. Only the commands that change members or renew certificates need it.
const (
	ticketFile    = "cluster.json"
	authorityCert = "ca.pem"
	authorityKey  = "ca.key"
	nodeCert      = "node.pem"
	nodeKey       = "node.key"
	authorityDir  = "authority"
)

// ticketDays is how long a node's certificate lasts, unless graven cluster renew is given less.
const ticketDays = 3650

// ticket is what cluster.json says.
type ticket struct {
	Cluster  string           `json:"cluster"` // 32 hexadecimal digits
	Self     *cluster.Member  `json:"self,omitempty"`
	Founders []cluster.Member `json:"founders,omitempty"`
	Known    []cluster.Member `json:"known,omitempty"`
	Shards   int              `json:"shards,omitempty"` // of each region; the same for all founders
	// Membership is the signed membership that made this node a member; nil if changes were not signed then.
	Membership *cluster.SignedMembership `json:"membership,omitempty"`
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

// authority signs the certificates of nodes, and membership changes.
type authority struct {
	dir, cluster string
	cert, key    []byte // PEM
	signer       ed25519.PrivateKey
	expires      time.Time
}

func newAuthority(cluster [16]byte) (a *authority, err error) {
	a = &authority{cluster: hex.EncodeToString(cluster[:])}
	if a.cert, a.key, err = mesh.NewAuthority(rand.Reader, time.Now(), cluster); err != nil {
		return nil, err
	}
	return a, a.parse()
}

// readAuthority reads the folder that --authority names.
func readAuthority(dir string) (a *authority, err error) {
	a = &authority{dir: dir}
	if a.cert, err = cli.ReadListFile(filepath.Join(dir, authorityCert)); err == nil {
		a.key, err = cli.ReadListFile(filepath.Join(dir, authorityKey))
	}
	if err != nil {
		return nil, fmt.Errorf("--authority: %w", err)
	}
	if err := a.parse(); err != nil {
		return nil, cli.Usage("--authority %s: %w", dir, err)
	}
	t, err := readTicket(dir)
	if err != nil {
		return nil, err
	}
	a.cluster = strings.ToLower(t.Cluster)
	return a, nil
}

func (a *authority) parse() error {
	cert, signer, err := mesh.ParseAuthority(a.cert, a.key)
	if err == nil {
		a.signer, a.expires = signer, cert.NotAfter
	}
	return err
}

func (a *authority) public() ed25519.PublicKey { return a.signer.Public().(ed25519.PublicKey) }

// issue returns the PEM files of a node's ticket, by name. If the authority's own certificate would
// expire first, it is extended in memory.
func (a *authority) issue(m *cluster.Member, days int) (map[string][]byte, error) {
	host, _, err := net.SplitHostPort(m.Address)
	if err != nil {
		return nil, err
	}
	now, validity := time.Now(), time.Duration(days)*24*time.Hour
	if a.expires.Before(now.Add(validity)) {
		if a.cert, err = mesh.ExtendAuthority(rand.Reader, now, a.cert, a.key); err == nil {
			err = a.parse()
		}
		if err != nil {
			return nil, err
		}
	}
	cert, key, err := mesh.Issue(rand.Reader, now, a.cert, a.key, mesh.NodeID(m.ID), m.Name, []string{host}, validity)
	if err != nil {
		return nil, cli.Usage("node %q: %w", m.Name, err)
	}
	return map[string][]byte{authorityCert: a.cert, nodeCert: cert, nodeKey: key}, nil
}

// write writes the ticket of a node.
func (a *authority) write(dir string, t *ticket) error {
	files, err := a.issue(t.Self, ticketDays)
	if err != nil {
		return err
	}
	return writeFolder(dir, t, files)
}

// writeFolder makes a folder for its owner alone.
func writeFolder(dir string, t *ticket, files map[string][]byte) error {
	text, err := json.MarshalIndent(t, "", "  ")
	if err != nil {
		return err
	}
	files[ticketFile] = append(text, '\n')
	if err := private.Mkdir(private.Paths{}, dir); err != nil {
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
	return m, checkNewNode(m)
}

// checkNewNode also refuses a name that no certificate can have.
func checkNewNode(m cluster.Member) error {
	if err := mesh.CheckName(m.Name); err != nil {
		return cli.Usage("%w", err)
	}
	return checkNode(m)
}

// checkNode refuses what no node can be reached by.
func checkNode(m cluster.Member) error {
	host, port, err := net.SplitHostPort(m.Address)
	if number, _ := net.LookupPort("tcp", port); err != nil || host == "" || number == 0 || strings.ContainsAny(host, " \t\r\n/") {
		return cli.Usage("node %q: address %q: expected a host and a port that the other nodes can reach, such as 10.0.0.1:7412", m.Name, m.Address)
	}
	if u, err := url.Parse(m.API); m.API != "" && (err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https") {
		return cli.Usage("node %q: api %q: expected a URL such as https://a.example.com:7410", m.Name, m.API)
	}
	return nil
}
