//go:build unix

// Command standin takes the place of graven in a suite that is not written in Go.
//
//	standin DEPLOYMENT PROGRAM ARGUMENT...
//
// If the first argument is "serve", it serves the store with package deploy, and prints the URL as graven serve
// does. SIGTERM stops the deployment, and SIGQUIT kills it. Every other command is left to PROGRAM.
package main

import (
	"encoding/json"
	"fmt"
	"log"
	"os"
	"os/signal"
	"strings"
	"syscall"

	"graven/internal/testkit/deploy"
)

func main() {
	if len(os.Args) < 4 {
		log.Fatal("usage: standin DEPLOYMENT PROGRAM ARGUMENT...")
	}
	if os.Args[3] != "serve" {
		log.Fatal(syscall.Exec(os.Args[2], os.Args[2:], os.Environ()))
	}
	if err := serve(deploy.Options{Kind: deploy.Kind(os.Args[1]), Program: os.Args[2], Store: "graven-data", Log: os.Stderr}, os.Args[4:]); err != nil {
		log.Fatal(err)
	}
}

func serve(o deploy.Options, args []string) error {
	var tokenFile, format string
	own := map[string]*string{"--store": &o.Store, "--listen": &o.Listen, "--tls-cert": &o.Cert, "--tls-key": &o.Key, "--token-file": &tokenFile, "-o": &format}
	for ; len(args) > 0; args = args[1:] {
		if value := own[args[0]]; value != nil && len(args) > 1 {
			*value, args = args[1], args[1:]
		} else {
			o.Flags = append(o.Flags, args[0])
		}
	}
	token, err := os.ReadFile(tokenFile)
	if err != nil {
		return fmt.Errorf("--token-file: %w", err)
	}
	o.Token = strings.TrimSpace(string(token))
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, syscall.SIGTERM, syscall.SIGQUIT)
	d, err := deploy.Launch(o)
	if err != nil {
		return err
	}
	if format == "json" {
		_ = json.NewEncoder(os.Stdout).Encode(map[string]string{"url": d.URL}) // the suite reports a missing line
	} else {
		fmt.Println("url", d.URL)
	}
	if <-signals == syscall.SIGQUIT {
		return d.Kill()
	}
	return d.Stop()
}
