package diagnosis

import (
	"fmt"
	"maps"
	"slices"

	"github.com/vedette-ha/vedette/internal/text/human"
)

// DefinitionKind is a kind of state that applications expect on every shard but that Redis Cluster does
// not propagate between shards.
type DefinitionKind string

// Definition kinds. All except ACL users are replicated from a master to its replicas.
const (
	ACLUser         DefinitionKind = "ACL user"
	Module          DefinitionKind = "module"
	FunctionLibrary DefinitionKind = "function library"
	SearchIndex     DefinitionKind = "search index"
)

// Definitions holds the content of a node's ACL users and other state that is not propagated between
// shards, by kind and name. A kind that could not be read is absent. An empty content is not compared.
type Definitions map[DefinitionKind]map[string]string

// Difference is a definition, such as an ACL user, that is not the same on all cluster nodes.
type Difference struct {
	Kind DefinitionKind
	Name string
	// nodes that have the same content as the first node with this definition; never empty
	Has []*ClusterNode
	// nodes on which the definition has different content
	Differs []*ClusterNode
	Lacks   []*ClusterNode
}

// Harmless reports whether the difference may be intended: nodes may have their own passwords.
func (d *Difference) Harmless() bool { return d.Kind == ACLUser && len(d.Lacks) == 0 }

func (d *Difference) String() string {
	text := fmt.Sprintf("The %s %q", d.Kind, d.Name)
	switch {
	case len(d.Differs) == 0:
		return fmt.Sprintf("%s is missing on %s.", text, addrList(d.Lacks))
	case len(d.Lacks) > 0:
		text += fmt.Sprintf(" is missing on %s, and", addrList(d.Lacks))
	}
	return fmt.Sprintf("%s differs between %s and %s.", text, d.Has[0].Addr, d.Differs[0].Addr)
}

func addrList(nodes []*ClusterNode) string {
	const maxNamed = 3
	var names []string
	for _, n := range nodes[:min(len(nodes), maxNamed)] {
		names = append(names, n.Addr)
	}
	if len(nodes) > maxNamed {
		names = append(names, fmt.Sprint(len(nodes)-maxNamed, " more"))
	}
	return human.List(names)
}

// CompareDefinitions compares the ACL users of all nodes, and the other definitions of all masters.
func CompareDefinitions(nodes []ClusterNode) (differences []Difference) {
	for _, kind := range []DefinitionKind{ACLUser, Module, FunctionLibrary, SearchIndex} {
		var compared []*ClusterNode
		names := map[string]string{}
		for i := range nodes {
			if n := &nodes[i]; n.Definitions[kind] != nil && (kind == ACLUser || n.Is("master")) {
				compared = append(compared, n)
				maps.Copy(names, n.Definitions[kind])
			}
		}
		for _, name := range slices.Sorted(maps.Keys(names)) {
			if d := compareDefinition(compared, kind, name); len(d.Has) < len(compared) {
				differences = append(differences, d)
			}
		}
	}
	return differences
}

func compareDefinition(nodes []*ClusterNode, kind DefinitionKind, name string) Difference {
	d, first := Difference{Kind: kind, Name: name}, ""
	for _, n := range nodes {
		switch content, ok := n.Definitions[kind][name]; {
		case !ok:
			d.Lacks = append(d.Lacks, n)
		case content != "" && first != "" && content != first:
			d.Differs = append(d.Differs, n)
		default:
			d.Has = append(d.Has, n)
			if first == "" {
				first = content
			}
		}
	}
	return d
}

// checkDefinitions reports definitions, such as ACL users, that are missing on some nodes or differ
// between nodes.
func (ck *clusterChecker) checkDefinitions() {
	for _, d := range CompareDefinitions(ck.c.Nodes) {
		switch {
		case d.Harmless():
			ck.report(KindUsersDiffer, "", d.String()).advise("If that is not intended, compare ACL GETUSER on both.")
		case len(d.Differs) > 0:
			ck.report(KindShardsDiffer, "", d.String()).impact("The same command may give different results on different shards.").advise("Choose a version, and install it on all nodes.")
		default:
			ck.report(KindShardsDiffer, "", d.String()).impact("Commands that use it fail on those nodes.").instruct("Delete it everywhere, or copy it", ck.fixCommand())
		}
	}
}
