// Package main is the reference OCI registry, with only the storage and login that the tests use.
package main

import (
	"os"

	"github.com/distribution/distribution/v3/registry"
	_ "github.com/distribution/distribution/v3/registry/auth/htpasswd"
	_ "github.com/distribution/distribution/v3/registry/storage/driver/inmemory"
)

func main() {
	// By default, it sends traces to a collector.
	os.Setenv("OTEL_TRACES_EXPORTER", "none")
	if registry.RootCmd.Execute() != nil {
		os.Exit(1)
	}
}
