package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"connectrpc.com/connect"

	"graven/internal/wire/ledgerpb"
)

// clientCalls compares a verifying client with plain HTTP from the same process. The script is in the folder clients.
// It reads lines "CALL WAY SECONDS", makes such calls for that long, and answers each line with their rate.
func clientCalls(interpreter, script string) func(context.Context, task) ([]metric, error) {
	return func(ctx context.Context, t task) ([]metric, error) {
		return withPeer(ctx, t, func(p *gravenNode) ([]metric, error) {
			if err := fill(ctx, p, loadedKeys, t.N); err != nil {
				return nil, err
			}
			vaults, err := p.nodes["n0"].client.ListVaults(ctx, connect.NewRequest(&ledgerpb.ListVaultsRequest{}))
			if err != nil {
				return nil, err
			}
			root, err := sourceFolder(ctx)
			if err != nil {
				return nil, err
			}
			home, err := filepath.Abs(t.Dir)
			if err != nil {
				return nil, err
			}
			cmd := exec.CommandContext(ctx, interpreter, filepath.Join(root, "bench", "clients", script), fmt.Sprint(t.N))
			cmd.Env = append(os.Environ(), "GRAVEN_URL="+p.urls[0], "GRAVEN_TOKEN="+p.token, "GRAVEN_LOG_KEY="+vaults.Msg.Vaults[0].Vkeys[0],
				"XDG_STATE_HOME="+home, "PYTHONPATH="+filepath.Join(root, "clients", "python", "src"), "PYTHONDONTWRITEBYTECODE=1")
			return callsInTurns(cmd, t.Phase)
		})
	}
}

func callsInTurns(script *exec.Cmd, phase time.Duration) (metrics []metric, err error) {
	script.Stderr = os.Stderr
	orders, err := script.StdinPipe()
	if err != nil {
		return nil, err
	}
	answers, err := script.StdoutPipe()
	if err == nil {
		err = script.Start()
	}
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, orders.Close(), script.Wait()) }()
	for _, call := range []string{"put", "get", "get-after-a-write"} {
		turn := func(who int, length time.Duration) (rate float64, err error) {
			if _, err = fmt.Fprintln(orders, call, [2]string{"plain", "verified"}[who], length.Seconds()); err == nil {
				_, err = fmt.Fscanln(answers, &rate)
			}
			return rate, err
		}
		var rates [2]float64
		for range 2 { // the first pass warms up
			if rates, err = ratesInTurns(phase, turn); err != nil {
				return nil, err
			}
		}
		name := strings.ReplaceAll(call, "-", " ")
		metrics = append(metrics,
			less(name+", plain HTTP", "us", 1e6/rates[0]), less(name+", verified", "us", 1e6/rates[1]), less(name+", verified / plain", "", rates[0]/rates[1]))
	}
	return metrics, nil
}
