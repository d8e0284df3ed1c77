package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"connectrpc.com/connect"

	"graven/internal/cluster"
	"graven/internal/server"
	"graven/internal/wire/ledgerpb"
)

// gravenNodes are processes of graven serve, one alone or a cluster, and clients of that node
// which leads the vault that they write to, or of one that does not.
type gravenNodes struct {
	processes
	token   string
	nodes   map[string]*gravenClient // by name; one alone has none
	urls    []string
	follow  bool     // clients turn to a node that has to pass on what they write
	ledgers []string // vaults; the first is main
	leaders map[string]*gravenClient
}

// openGravenNodes starts so many nodes, of a program that is built from this tree.
func openGravenNodes(nodes int, follow bool) func(context.Context, string) (*gravenNodes, error) {
	return func(ctx context.Context, dir string) (*gravenNodes, error) {
		p := &gravenNodes{follow: follow, token: server.NewToken(), nodes: map[string]*gravenClient{}, leaders: map[string]*gravenClient{}}
		err := p.start(ctx, dir, nodes)
		if err == nil {
			err = p.Grow(ctx, 1)
		}
		if err != nil {
			return nil, errors.Join(err, p.Close())
		}
		return p, nil
	}
}

// gravenNode is one such process.
type gravenNode struct{ *gravenNodes }

func openGravenNode(ctx context.Context, dir string) (*gravenNode, error) {
	p, err := openGravenNodes(1, false)(ctx, dir)
	return &gravenNode{p}, err
}

// Commit implements [LoneServer], with a connection for each caller.
func (p *gravenNode) Commit(ctx context.Context, entries []Entry) error {
	return p.Calls().Commit(ctx, entries)
}

func (p *gravenNodes) start(ctx context.Context, dir string, n int) error {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	graven, err := buildGraven(ctx, dir)
	if err != nil {
		return err
	}
	token := filepath.Join(dir, "token")
	if err := os.WriteFile(token, []byte(p.token), 0o600); err != nil {
		return err
	}
	addresses, err := freeAddresses(2 * n)
	if err != nil {
		return err
	}
	tickets := filepath.Join(dir, "tickets")
	found := []string{"cluster", "new", tickets}
	for i := range n {
		found = append(found, "--node", fmt.Sprintf("n%d=%s", i, addresses[n+i]))
	}
	if n > 1 {
		if err := command(ctx, graven, found...); err != nil {
			return err
		}
	}
	for i := range n {
		name := fmt.Sprint("n", i)
		store := filepath.Join(dir, name)
		args := []string{"--store", store, "serve", "--listen", addresses[i], "--token-file", token}
		if n > 1 {
			args = append(args, "--cluster", filepath.Join(tickets, name))
		} else if err := command(ctx, graven, "--store", store, "init"); err != nil {
			return err
		}
		node, err := startProcess(exec.Command(graven, args...))
		if err != nil {
			return err
		}
		p.processes = append(p.processes, node)
		p.urls = append(p.urls, "http://"+addresses[i])
		p.nodes[name] = dialGraven(p.urls[i], p.token)
	}
	return p.ready(ctx)
}

// programVariable names the environment variable that names another build of the command to measure.
const programVariable = "GRAVEN_BENCH_PROGRAM"

// buildGraven builds the command of the module that this program was built with.
func buildGraven(ctx context.Context, dir string) (string, error) {
	if given := os.Getenv(programVariable); given != "" {
		path, err := exec.LookPath(given)
		if err != nil {
			return "", fmt.Errorf("%s: %w", programVariable, err)
		}
		return filepath.Abs(path) // some commands run in another folder
	}
	root, err := sourceFolder(ctx)
	if err != nil {
		return "", err
	}
	return buildProgram(ctx, dir, root, "./cmd/graven")
}

// sourceFolder returns the top folder of Graven's source.
func sourceFolder(ctx context.Context) (string, error) {
	module, err := exec.CommandContext(ctx, "go", "list", "-m", "-f", "{{.Dir}}", "graven").Output()
	if err != nil {
		return "", fmt.Errorf("the benchmark needs Graven's source, so it must run in its module: %w", err)
	}
	return strings.TrimSpace(string(module)), nil
}

// buildProgram builds a main package of the module in the folder source, and returns the program's absolute path.
// Programs get a folder of their own in dir, because the folder of a peer can have the same name as its program.
func buildProgram(ctx context.Context, dir, source, pkg string, flags ...string) (string, error) {
	bin, err := filepath.Abs(filepath.Join(dir, "bin"))
	if err != nil {
		return "", err
	}
	args := slices.Concat([]string{"build", "-C", source, "-o", bin + "/"}, flags, []string{pkg})
	return filepath.Join(bin, filepath.Base(pkg)), command(ctx, "go", args...)
}

func command(ctx context.Context, program string, args ...string) error {
	out, err := exec.CommandContext(ctx, program, args...).CombinedOutput()
	if err != nil {
		return errors.Join(fmt.Errorf("%s %s: %w", filepath.Base(program), strings.Join(args, " "), err), lastLines(string(out)))
	}
	return nil
}

// ready waits until all nodes say that they are.
func (p *gravenNodes) ready(ctx context.Context) error {
	for _, url := range p.urls {
		for {
			a, err := http.Get(url + "/readyz")
			if err == nil {
				a.Body.Close()
				if a.StatusCode == http.StatusOK {
					break
				}
			}
			select {
			case <-ctx.Done():
				return fmt.Errorf("%s is not ready: %w: %w", url, ctx.Err(), err)
			case <-time.After(50 * time.Millisecond):
			}
		}
	}
	return nil
}

// Grow implements [ServedSplitter].
func (p *gravenNodes) Grow(ctx context.Context, n int) error {
	for len(p.ledgers) < n {
		name := "main"
		if i := len(p.ledgers); i > 0 {
			name = fmt.Sprint("vault", i)
		}
		p.ledgers = append(p.ledgers, name)
		if name == "main" && len(p.urls) == 1 {
			continue // graven init has made it
		}
		if _, err := p.nodes["n0"].admin.CreateVault(ctx, connect.NewRequest(&ledgerpb.CreateVaultRequest{Name: name})); err != nil {
			return fmt.Errorf("vault %s: %w", name, err)
		}
	}
	if err := p.ready(ctx); err != nil {
		return err
	}
	return p.findLeaders(ctx)
}

// findLeaders finds for each vault the node that clients turn to.
func (p *gravenNodes) findLeaders(ctx context.Context) error {
	if len(p.urls) == 1 {
		for _, name := range p.ledgers {
			p.leaders[name] = p.nodes["n0"]
		}
		return nil
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, p.urls[0]+"/cluster/status", nil)
	if err != nil {
		return err
	}
	request.Header.Set("Authorization", "Bearer "+p.token)
	a, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}
	defer a.Body.Close()
	var st cluster.Status
	if err := json.NewDecoder(a.Body).Decode(&st); err != nil {
		return fmt.Errorf("/cluster/status: %s: %w", a.Status, err)
	}
	for _, v := range st.Vaults {
		g := slices.IndexFunc(st.Groups, func(g cluster.GroupStatus) bool { return g.Group == v.Shard })
		if g < 0 {
			return fmt.Errorf("vault %s: nobody has its group %d", v.Name, v.Shard)
		}
		at := slices.IndexFunc(st.Nodes, func(m cluster.Member) bool { return (m.ID == st.Groups[g].Leader) != p.follow })
		if at < 0 {
			return fmt.Errorf("vault %s: nobody leads its group %d", v.Name, v.Shard)
		}
		p.leaders[v.Name] = p.nodes[st.Nodes[at].Name]
	}
	return nil
}

// Line implements [Served], by a stream.
func (p *gravenNodes) Line(ctx context.Context, ledger int) (commit func(Entry) error, end func() error, err error) {
	name := p.ledgers[ledger]
	send, receive, end := p.leaders[name].streamTo(ctx, name)
	commit = func(e Entry) error {
		if err := send(e); err != nil {
			return errors.Join(err, receive()) // which says why
		}
		return receive()
	}
	return commit, end, nil
}

// Calls implements [Served]. They are for the vault main. Through a node that does not lead, each
// call would be a request between nodes, of which there may be a thousand under way: less than
// what these measure.
func (p *gravenNodes) Calls() Calls {
	if p.follow {
		return nil
	}
	return p.leaders["main"]
}
