# Vedette. `make demo` runs a failover demo, `make test` the tests. `make help` lists all targets.

GO      ?= go

LDFLAGS  = -s -w

# Binaries and tests are linked without debug information, so skip generating DWARF. That saves an
# eighth of the compile time. With -trimpath, other clones and earlier releases share the build cache.
# GOFLAGS is exported so that builds run by tests inherit it.
export GOFLAGS := $(shell $(GO) env GOFLAGS) -trimpath -gcflags=all=-dwarf=false

# All tests and the binary under test use the same flags, to share the build cache. PGO is off
# because it would recompile every package. cgo is off, as in the release binary.
ONE_BUILD = CGO_ENABLED=0 $(GO) test -pgo=off -vet=off -count=1

# It runs the tiers of tests, and records their results. integration/internal/runner/stages.go lists the stages.
RESULTS ?= bin/test-results
RUNNER = GO='$(GO)' MAKE='$(RUNNER_MAKE)' CGO_ENABLED=0 $(GO) run -pgo=off ./integration/internal/runner \
  -results '$(RESULTS)' -subject '$(value SUBJECT)'
# Another name for MAKE, whose mention would make `make -n` run the tests.
RUNNER_MAKE := $(MAKE)
RESUME = $(if $(filter-out 0,$(AGAIN)),,-resume -since '$(SINCE)') $(if $(filter-out 0,$(STRICT)),-strict)

.PHONY: build demo test test-packages test-sample test-integration test-e2e test-sim test-long test-all test-report test-hosts hosts test-kubernetes test-crash test-again test-paused chaos nightly check lint-workflows api vulncheck contents bench figures outputs bench-sentinel animation profile fuzz image install site deb rpm release clean help

build: ## build ./vedette, a static binary
	GO=$(GO) deploy/build.sh vedette

# Without PGO, the build takes half as long, and fills the cache that make test uses.
demo: ## kill, freeze and move the master of the reference deployment while clients write
	CGO_ENABLED=0 $(GO) build -pgo=off -ldflags '$(LDFLAGS)' -o vedette .
	./vedette demo

test: ## run each package's tests and a sample of the integration tests (minutes); lists missing dependencies
	@echo 'Compiling and testing; the first run takes a minute to show results.'
	@$(RUNNER)

test-packages:
	@$(RUNNER) -stages packages

test-sample:
	@$(RUNNER) -stages sample

test-integration: ## run the end-to-end and simulator tests that take less than a minute each
	@$(RUNNER) -stages simulator,e2e

test-e2e:
	@$(RUNNER) -stages e2e

test-sim:
	@$(RUNNER) -stages simulator

test-long: ## run every feature's main path and a slice of the full tier, as CI does, as root; resumes: SUBJECT= AGAIN=1
	@$(RUNNER) -tier ci $(if $(SUBJECT),,-slice 3m -slice-deadline $(or $(SLICE_DEADLINE),0)) $(RESUME)

test-all: ## run every test (hours), as root; resumes: SUBJECT=regexp SINCE=commit AGAIN=1
	@$(RUNNER) -tier full $(RESUME)

test-report: ## show which test last passed on which commit: SUBJECT=regexp lists each test
	@$(RUNNER) -tier full -report

# Two fleets at a time: more starve each other on a small machine.
HOSTS_TEST = VEDETTE_TEST_TIER=$(if $(ALL),full,ci) $(ONE_BUILD) -v -parallel 2 ./integration/e2e/hosts
HOSTS_ARGS = -args -binary '$(abspath $(or $(BINARY),vedette))' -old '$(abspath $(OLD))'
test-hosts: $(if $(BINARY),,build) ## test the package and the manual's procedures on hosts with systemd, as root: RUN= ALL=1 BINARY= OLD=
	$(HOSTS_TEST) -timeout $(if $(ALL),8h,30m) -run '$(RUN)' $(HOSTS_ARGS)

hosts: $(if $(BINARY),,build) ## boot such hosts for use by hand, until Ctrl-C: a deployment, or empty HOSTS='10.0.0.1 db2'
	$(HOSTS_TEST) -timeout 0 -run TestByHand $(HOSTS_ARGS) -hold $(HOSTS)

# The S3 server for the long tests has its own module, to keep its dependencies out of go.mod. It is
# compiled without optimization, except for the packages that share the tests' build cache.
bin/versitygw: integration/tools/go.mod integration/tools/go.sum
	CGO_ENABLED=0 $(GO) -C integration/tools build -pgo=off -buildvcs=false -ldflags '$(LDFLAGS)' -gcflags='all=-dwarf=false -N -l' \
	  $(foreach p,std golang.org/x/... github.com/klauspost/...,-gcflags=$(p)=-dwarf=false) -o $(CURDIR)/bin/ tool
	@touch $@

# Helm, etcd and the Kubernetes components, in one binary and built like bin/versitygw. The
# components read their version from linker flags.
KUBE_VERSION = $(shell awk '$$1 == "k8s.io/kubernetes" { print $$2 }' integration/kubernetes/go.mod)
KUBE_FLAGS   = -pgo=off -buildvcs=false -gcflags='all=-dwarf=false -N -l' \
  $(foreach p,std golang.org/x/... github.com/klauspost/...,-gcflags=$(p)=-dwarf=false)
bin/kube: integration/kubernetes/go.mod integration/kubernetes/kube/main.go
	CGO_ENABLED=0 $(GO) -C integration/kubernetes build $(KUBE_FLAGS) \
	  -ldflags '$(LDFLAGS) $(foreach p,component-base/version client-go/pkg/version,$(addprefix -X k8s.io/$(p).,gitVersion=$(KUBE_VERSION) gitMajor=1 gitMinor=$(word 2,$(subst ., ,$(KUBE_VERSION)))))' \
	  -o $(CURDIR)/bin/ tool
	@touch $@

# helm template, helm lint and kustomize without a cluster, for the tests in integration/e2e/packaging.
bin/render: integration/kubernetes/go.mod $(wildcard integration/kubernetes/render/*.go)
	CGO_ENABLED=0 $(GO) -C integration/kubernetes build $(KUBE_FLAGS) -ldflags '$(LDFLAGS)' -o $(CURDIR)/$@ ./render
	@touch $@

bin/kubernetes.test: $(wildcard integration/kubernetes/*.go) integration/kubernetes/go.mod
	CGO_ENABLED=0 $(GO) -C integration/kubernetes test -c -vet=off $(KUBE_FLAGS) -ldflags '$(LDFLAGS)' -o $(CURDIR)/$@ .

# The chart, the packaging and the binary of the previous release, from which the Kubernetes tests upgrade.
bin/released:
	rm -rf $@.tmp && mkdir -p $@.tmp
	git archive 8997e38 | tar -x -C $@.tmp
	CGO_ENABLED=0 $(GO) -C $@.tmp build -pgo=off -buildvcs=false -ldflags '$(LDFLAGS)' -o vedette .
	find $@.tmp '(' -name '*.go' -o -name '*.md' ')' -delete
	mv $@.tmp $@

test-kubernetes: $(if $(BINARY),,build) bin/kube bin/kubernetes.test bin/released ## test the Helm chart and the manifests on a real cluster, as root: RUN= BINARY=
	rm -rf bin/kubernetes-logs
	cd integration/kubernetes && SANDBOX_LOGS=$(CURDIR)/bin/kubernetes-logs ./sandbox.sh $(CURDIR)/bin/kubernetes.test \
	  -kube $(CURDIR)/bin/kube -binary '$(abspath $(or $(BINARY),vedette))' -test.v -test.parallel 2 -test.timeout 2h -test.run '$(RUN)' $(KUBETESTFLAGS)

RUNS     ?= 100
PACKAGES ?= ./...
test-again: ## find flaky tests: run the suite RUNS=100 times under load and count failures (overnight)
	@scripts/test-again.sh $(RUNS) env $(ONE_BUILD) -p 3 -timeout 30m $(PAUSED) $(PACKAGES)

test-paused: ## like test-again, but injects random goroutine delays to expose more races
	@rm -rf bin/pauses; $(GO) run ./integration/pauses bin/pauses $$($(GO) list -f '{{.Dir}}' ./...)
	@GOFLAGS="$(GOFLAGS) -overlay=$(CURDIR)/bin/pauses/overlay.json" $(MAKE) --no-print-directory test-again PAUSED='-skip CostGrows'

CRASHES ?= 300
test-crash: ## kill a data server CRASHES=300 times at random points under write load
	$(GO) test -count=1 -timeout 60m ./integration/e2e/persistence -v -run '^TestKilledAtAnyInstant$$' -args -crashes $(CRASHES)

FAULTS   ?= 200
MODE     ?= both
RESTORES ?= 100
chaos: $(if $(BINARY),,build) ## inject faults into real processes, as root: FAULTS=200 RESTORES=100 MODE=default|no-loss|both|witness|cluster|supervised|shards|proxy|accidents|cache|standby|redis SEED= KINDS= BINARY= OLD=
	CGO_ENABLED=0 $(GO) build -pgo=off -o bin/chaos ./integration/internal/chaos
	bin/chaos -binary '$(or $(BINARY),vedette)' -mode $(MODE) -faults $(FAULTS) -restores $(RESTORES) -from $(FROM) -seed $(or $(SEED),0) -kinds '$(KINDS)' $(if $(OLD),-old '$(OLD)') $(CHAOSFLAGS)

SEEDS ?= 10000
FROM  ?= 1
nightly: test-all ## run make test-all, then the random tests at length: SEEDS=10000 fault schedules, and make chaos in all modes
	@GO='$(GO)' MAKE='$(RUNNER_MAKE)' ONE_BUILD='$(ONE_BUILD)' SEEDS=$(SEEDS) FROM=$(FROM) scripts/nightly.sh

# Disable cgo so that these checks share the tests' build cache.
check: export CGO_ENABLED = 0
check: ## formatting, style of changed lines, vet, staticcheck, and apidiff against the released Go API
	@test -z "$$(gofmt -l .)" || { echo 'gofmt would change:'; gofmt -l .; exit 1; }
	$(GO) run -pgo=off ./integration/internal/stylecheck
	$(GO) vet -pgo=off ./...
	$(GO) tool staticcheck ./...
	$(GO) run ./integration/internal/apicheck

ACTIONLINT = github.com/rhysd/actionlint/cmd/actionlint@v1.7.12
lint-workflows: ## check the GitHub Actions workflows with actionlint
	CGO_ENABLED=0 $(GO) run $(ACTIONLINT)

api: export CGO_ENABLED = 0
api: ## accept additions to the public Go API: rewrites api/added.txt
	$(GO) run ./integration/internal/apicheck -accept

VULNDB ?= https://vuln.go.dev
vulncheck: ## check for known vulnerabilities with govulncheck, if VULNDB=URL is reachable
	@GO='$(GO)' scripts/vulncheck.sh $(VULNDB)

contents: ## list the Go modules in the binary
	@$(GO) list -deps -f '{{with .Module}}{{.Path}} {{.Version}}{{end}}' . | sort -u

PAIRS ?= 15
WHAT  ?= faults reference serving memory failover
bench: build ## benchmark against redis-server and Redis Sentinel, interleaved: PAIRS=15 WHAT='reference ...'
	$(GO) run ./integration/bench -pairs $(PAIRS) $(BENCHFLAGS) $(WHAT)

# The binary and its results are kept until a commit changes more than Markdown, so a run resumes after writing tables.
FIGURES_DIR ?= bin/figures/$(shell git log -1 --format=%h -- . ':!*.md')
figures: ## regenerate the published benchmark tables, as root; resumes: SUITES='reference ...'
	@test -x $(FIGURES_DIR)/vedette || test -z "$$(git status --porcelain)" || { echo 'figures need an unmodified tree' >&2; exit 1; }
	test -x $(FIGURES_DIR)/vedette || GO=$(GO) deploy/build.sh $(FIGURES_DIR)/vedette
	$(GO) run ./integration/bench -published -give-up 10s -vedette $(FIGURES_DIR)/vedette -out $(FIGURES_DIR) -write docs/reference/figures.md $(BENCHFLAGS) $(SUITES)
	$(GO) test ./integration/repository -run Figures -args -rewrite

outputs: ## write the output that tests have recorded into the manual's pages; runs no test
	@CGO_ENABLED=0 $(GO) run -pgo=off ./integration/internal/outputs -results '$(RESULTS)'

bench-sentinel: build ## compare the cost of monitoring 1, 100 and 1000 masters with Redis Sentinel
	$(GO) run ./integration/bench -pairs 3 $(BENCHFLAGS) sentinels

animation: build ## record a failover of vedette dev as the README's animation: docs/failover.svg
	mkdir -p bin
	$(GO) run ./integration/internal/animation ./vedette > bin/failover.svg
	mv bin/failover.svg docs/failover.svg

profile: ## regenerate default.pgo for profile-guided optimization
	$(GO) test ./server -run '^$$' -bench 'Serving|Commands|Scripts|LargeCollections' -benchtime 2s -cpuprofile default.pgo -o bin/server.test

FUZZTIME ?= 30s
fuzz: ## fuzz every target for FUZZTIME each
	@GO='$(GO)' scripts/fuzz.sh $(FUZZTIME)

image: ## build the container image vedette:latest
	deploy/image.sh

PREFIX ?= /usr/local
install: build ## install to PREFIX=/usr/local, under DESTDIR: binary, man page, completions, systemd units
	deploy/install.sh vedette $(PREFIX) $(DESTDIR)

site: ## build the manual as a site that works offline, and check its links: dist/site/index.html
	scripts/site/build.py dist/site

deb: build site ## build a Debian package for the host architecture: dist/vedette_*.deb
	MANUAL=dist/site deploy/deb.sh vedette dist

rpm: build site ## build an RPM for the host architecture: dist/vedette-*.rpm
	MANUAL=dist/site deploy/rpm.sh vedette dist

release: build ## build tarballs, Debian packages, RPMs, image archives and their index, the Helm chart, SBOMs and checksums: dist/release
	deploy/release.sh vedette dist/release

clean: ## remove build artifacts
	rm -rf vedette bin dist

help: ## list the targets
	@grep -hE '^[a-z-]+:.*## ' $(MAKEFILE_LIST) | sed -E 's/^([a-z-]+):.*## (.*)/  make \1\t\2/' | expand -t 24
