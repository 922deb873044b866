package main

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"maps"
	"os"
	"path"
	"slices"
	"strings"

	"helm.sh/helm/v4/pkg/chart/common"
	"helm.sh/helm/v4/pkg/chart/common/util"
	"helm.sh/helm/v4/pkg/chart/v2/lint"
	"helm.sh/helm/v4/pkg/chart/v2/lint/support"
	"helm.sh/helm/v4/pkg/chart/v2/loader"
	"helm.sh/helm/v4/pkg/engine"
	"helm.sh/helm/v4/pkg/strvals"
)

// release is a chart with the options of its first installation.
type release struct {
	chartDir        string
	name, namespace string
	values          map[string]any
	capabilities    *common.Capabilities
}

// withRelease parses a command line, and passes the result to action. Later values override earlier ones.
func withRelease(args []string, action func(*release) error) error {
	r := &release{values: map[string]any{}, capabilities: common.DefaultCapabilities.Copy()}
	flags := flag.NewFlagSet("render", flag.ExitOnError)
	flags.StringVar(&r.name, "name", "release-name", "name of the release")
	flags.StringVar(&r.namespace, "namespace", "default", "namespace of the release")
	flags.Func("values", "`file` with values", r.mergeValues)
	flags.Func("set", "`name=value`", func(assignment string) error { return strvals.ParseInto(assignment, r.values) })
	flags.Func("api-versions", "an additional API `version` of the cluster", func(version string) error {
		r.capabilities.APIVersions = append(r.capabilities.APIVersions, version)
		return nil
	})
	if err := flags.Parse(args); err != nil {
		return err
	}
	if flags.NArg() != 1 {
		return errUsage
	}
	r.chartDir = flags.Arg(0)
	return action(r)
}

func (r *release) mergeValues(file string) error {
	text, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	values, err := loader.LoadValues(bytes.NewReader(text))
	if err != nil {
		return err
	}
	r.values = loader.MergeMaps(r.values, values)
	return nil
}

// template validates the values against the chart's schema, and prints the objects in the order of their files.
func (r *release) template() error {
	chart, err := loader.Load(r.chartDir)
	if err != nil {
		return err
	}
	options := common.ReleaseOptions{Name: r.name, Namespace: r.namespace, Revision: 1, IsInstall: true}
	values, err := util.ToRenderValues(chart, r.values, options, r.capabilities)
	if err != nil {
		return err
	}
	files, err := engine.Render(chart, values)
	if err != nil {
		return err
	}
	for _, name := range slices.Sorted(maps.Keys(files)) {
		text := strings.TrimSpace(files[name])
		if text != "" && path.Base(name) != "NOTES.txt" {
			fmt.Printf("---\n# Source: %s\n%s\n", name, text)
		}
	}
	return nil
}

// lint returns the linter's warnings and errors.
func (r *release) lint() error {
	var findings []error
	for _, message := range lint.RunAll(r.chartDir, r.values, r.namespace).Messages {
		if message.Severity >= support.WarningSev {
			findings = append(findings, message)
		}
	}
	return errors.Join(findings...)
}
