// Command render does the work of helm template, helm lint --strict and kubectl kustomize, with their
// libraries and without a cluster. It leaves out their command packages, which are most of the build time.
//
//	render template [OPTION...] CHART
//	render lint [OPTION...] CHART
//	render kustomize DIRECTORY
package main

import (
	"errors"
	"fmt"
	"os"

	"sigs.k8s.io/kustomize/api/krusty"
	"sigs.k8s.io/kustomize/kyaml/filesys"
)

var errUsage = errors.New("usage: render template|lint [OPTION...] CHART, or render kustomize DIRECTORY")

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func run(args []string) error {
	if len(args) < 2 {
		return errUsage
	}
	switch args[0] {
	case "template":
		return withRelease(args[1:], (*release).template)
	case "lint":
		return withRelease(args[1:], (*release).lint)
	case "kustomize":
		return kustomize(args[1])
	}
	return errUsage
}

func kustomize(dir string) error {
	options := krusty.MakeDefaultOptions()
	options.Reorder = krusty.ReorderOptionUnspecified // as in kubectl
	objects, err := krusty.MakeKustomizer(options).Run(filesys.MakeFsOnDisk(), dir)
	if err != nil {
		return err
	}
	text, err := objects.AsYaml()
	if err != nil {
		return err
	}
	_, err = os.Stdout.Write(text)
	return err
}
