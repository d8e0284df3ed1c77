//go:build unix

package deploy

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"

	"graven/internal/testkit/proctest"
)

var nodeNames = []string{"a", "b", "c"}

func (d *Deployment) startCluster() error {
	if err := FindNginx(); err != nil {
		return err
	}
	front, err := d.reserveFront()
	if err != nil {
		return err
	}
	d.publish(front, "", "main")
	vaults, err := os.ReadDir(filepath.Join(d.opts.Store, "vaults"))
	if err != nil {
		return err
	}
	if err := d.makeTickets(); err != nil {
		return err
	}
	for i, name := range nodeNames {
		store := d.path(name)
		if i == 0 {
			store = d.opts.Store
		}
		if _, err := d.serve(anyPort, "--store", store, "--cluster", d.path("tickets", name), "--public-url", d.URL, "--drain", "0s"); err != nil {
			return err
		}
	}
	var nodes []addresses
	for _, p := range d.servers {
		at, err := addressesOf(p)
		if err != nil {
			return err
		}
		nodes = append(nodes, at)
		for _, v := range vaults { // until this node has copied it
			if err := await(p, d.answers("http://"+at.api+"/log/"+v.Name()+"/checkpoint")); err != nil {
				return err
			}
		}
		if err := await(p, d.answers("http://"+at.api+"/readyz")); err != nil {
			return err
		}
	}
	return d.startBalancer(front, nodes)
}

// reserveFront chooses the balancer's addresses.
func (d *Deployment) reserveFront() (at addresses, err error) {
	reserve := func(wanted bool) string {
		if !wanted {
			return ""
		}
		address, failed := proctest.Reserve()
		err = errors.Join(err, failed)
		return address
	}
	at = addresses{d.opts.Listen, reserve(d.opts.SQL), reserve(d.opts.S3)}
	if strings.HasSuffix(at.api, ":0") {
		at.api = reserve(true)
	}
	return at, err
}

// makeTickets creates the tickets, unless the store was served by a cluster before.
func (d *Deployment) makeTickets() error {
	if _, err := os.Stat(d.path("tickets")); err == nil {
		return nil
	}
	// The tickets outlast this process and its reservations. On a loopback address of their own, their ports stay free.
	host := fmt.Sprintf("127.%d.%d.%d", 1+rand.IntN(254), rand.IntN(256), 1+rand.IntN(254))
	args := []string{"cluster", "new", d.path("tickets")}
	for _, name := range nodeNames {
		address, err := proctest.Reserve()
		if err != nil {
			return err
		}
		args = append(args, "--node", name+"="+strings.Replace(address, "127.0.0.1", host, 1))
	}
	if out, err := d.command(d.opts.Program, args...).CombinedOutput(); err != nil {
		return fmt.Errorf("graven cluster new: %w\n%s", err, out)
	}
	return nil
}
