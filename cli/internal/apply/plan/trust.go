package plan

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/vedette-ha/vedette/cli/internal/operators"
)

// Offer is a copy of the deployment directory that a member or a backup location has.
type Offer struct {
	operators.Header // only a claim, if there is a Fault
	Place            string
	Text             []byte
	Fault            string // why its signature cannot be verified, or ""
}

// Trust decides which copy replaces the local directory. Anyone can encrypt for the operators, so a copy counts only
// with the signature of one.
type Trust struct {
	Consent
	AcceptOutdated bool

	Listed []operators.Key // in the file
	// Of the local directory, if there is one. Its operators include one whom the file removes.
	Known      []operators.Key
	Deployment string
	Number     int
}

// Choose returns the newest copy, or nil if the local directory is as new. It refuses if a newer one cannot be used.
func (t *Trust) Choose(offers []Offer) (*Offer, error) {
	deployment := cmp.Or(t.Deployment, t.mostOffered(offers))
	offers = slices.DeleteFunc(slices.Clone(offers), func(o Offer) bool { return o.Deployment != deployment && o.Deployment != "" })
	slices.SortStableFunc(offers, func(a, b Offer) int { return cmp.Compare(b.Number, a.Number) })
	var best *Offer
	number := t.Number
	if i := slices.IndexFunc(offers, t.trusts); i >= 0 && offers[i].Number > number {
		best, number = &offers[i], offers[i].Number
	}
	for _, o := range offers {
		switch isNeeded := o.Number > number || (best == nil && t.Deployment == ""); {
		case !isNeeded, t.AcceptOutdated && (best != nil || t.Deployment != ""):
		case o.Fault != "":
			return nil, fmt.Errorf("%s has a copy of the deployment directory that may be the newest, but %s. "+
				"Have the operator of the last run apply again. If no better copy exists, add --accept-outdated", o.Place, o.Fault)
		default:
			return nil, fmt.Errorf("the newest copy of the deployment directory, in %s, is signed by %v, whom the file does not list as an operator. "+
				"If that key made the last change, as git may show, add: --accept %s\n"+
				"If the copy is left from a former deployment, delete /etc/vedette-operators on the hosts", o.Place, o.Signer, TrustSigner.Of(o.Signer.Fingerprint()))
		}
	}
	return best, nil
}

func (t *Trust) trusts(o Offer) bool {
	return o.Fault == "" && (o.Signer.In(t.Listed) || o.Signer.In(t.Known) || t.Accepts(TrustSigner, o.Signer.Fingerprint()))
}

// mostOffered returns the deployment of which the most places have a copy. One host may be left from another.
func (t *Trust) mostOffered(offers []Offer) (deployment string) {
	counts := map[string]int{}
	for _, o := range offers {
		if counts[o.Deployment]++; o.Deployment != "" && (deployment == "" || counts[o.Deployment] > counts[deployment]) {
			deployment = o.Deployment
		}
	}
	return deployment
}
