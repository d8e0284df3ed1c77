// Package charttest checks the Helm chart in ../graven without Kubernetes. It renders the chart with
// Helm, decodes the manifests strictly, and runs their commands as local processes on Linux.
//
// It is a module of its own, so that Graven does not depend on the Kubernetes libraries.
// Run it with make test-chart.
package charttest
