# Systole. `make` alone lists the main targets, and CONTRIBUTING.md describes them.

SHELL       := /bin/bash
.SHELLFLAGS := -o pipefail -ec
.DEFAULT_GOAL := help
.PHONY: $(shell grep -hoE '^[a-z-]+:' Makefile integration/bench.mk | tr -d :)

export CGO_ENABLED = 0

# The version of the programs, packages and manual pages. In a Git checkout, Go also records the commit.
VERSION ?= $(shell cat conf/release/VERSION)
VERSION := $(VERSION)
VCS     := $(shell git rev-parse HEAD >/dev/null 2>&1 && echo -buildvcs=true || echo -buildvcs=false)
BUILD   := go build -trimpath $(VCS) -ldflags='-s -X systole/conf/release.version=$(VERSION)'

# Names that people, crmsh, pcs and agents call; each is a link to the small binary systole-tools.
TOOLS := cibadmin crm_mon crm_resource crm_node crm_attribute crm_verify crm_diff crm_simulate crm_shadow \
	crm_standby crm_failcount crm_ticket crm_rule stonith_admin attrd_updater crmadmin iso8601 crm_error \
	crm_master pacemakerd cibsecret corosync-quorumtool corosync-cfgtool corosync-cmapctl drbd-fence-peer drbd-unfence-peer

# Those that need what the shell has; links to crm, which answers to all other names too.
SHELL_TOOLS := crm_report ipvsadm

# The daemons that crmsh and pcs ask for their version and options.
DAEMONS := pacemaker-based pacemaker-controld pacemaker-fenced pacemaker-schedulerd

# Native agents, linked too so that other cluster managers can run them as OCF scripts.
AGENTS := Delay Dummy Filesystem IPaddr2 IPsrcaddr Route Stateful apache check controld drbd entrance exportfs gate httpd ipvs jobs mysql nfsserver nginx notify php-fpm realserver relay script track vrrp website wordpress

PREFIX     ?= /usr
TIME       ?= 60s
FUZZTIME   ?= 30s
CHECKS     ?= 10000
LABTIME    ?= $(if $(filter pair,$(RUN)),75m,$(if $(filter systemd,$(RUN)),60m,30m))
DEBIAN     ?= bookworm
# Pacemaker's recorded decisions are not part of this project. The tests that compare with them skip where they are missing.
RECORDED   ?= ../shared
CASES      ?= $(RECORDED)/scheduler-cases
export SYSTOLE_CASES ?= $(abspath $(CASES))
export SYSTOLE_SPEC  ?= $(abspath $(RECORDED)/spec)
export SYSTOLE_SCORE ?= $(abspath $(RECORDED)/tools/sched_score.py)
# $(call root,RELEASE,LIST) makes a Debian root with the packages in a list, and returns its directory.
root = $$(integration/debian-root $(1) $$(cat integration/lab/systemd/$(2)))
DEB  = $(CURDIR)/$(PACKAGE_DIR)/systole_$(VERSION)_$$(dpkg --print-architecture).deb

help:
	@awk 'BEGIN {FS = ":.*## "} /^[a-z-]+:.*## / {printf "%-12s %s\n", $$1, $$2}' Makefile

# Programs for another architecture (GOARCH=arm64) are built below build/, never into bin/.
TARGET_ARCH = $(or $(GOARCH),$(shell go env GOARCH 2>/dev/null))
CROSS       = $(filter-out $(shell go env GOHOSTARCH 2>/dev/null),$(TARGET_ARCH))
PROGRAMS    = $(if $(CROSS),build/$(CROSS)/bin,bin)
STAGING     = $(if $(CROSS),build/$(CROSS)/root,build/root)
PACKAGE_DIR = build
MANUALS     = $(wildcard conf/generated/*.8)

version:
	@echo $(VERSION)

build: ## build the programs into bin/
	$(BUILD) -o $(PROGRAMS)/ ./cmd/systoled ./cmd/crm ./cmd/systole-tools
	@for t in $(TOOLS) $(DAEMONS); do ln -sfn systole-tools $(PROGRAMS)/$$t; done
	@for t in $(SHELL_TOOLS); do ln -sfn crm $(PROGRAMS)/$$t; done

# Under sudo, install takes what "make build" has left: root may have no Go, and should own nothing in this tree.
MAY_BUILD = $(if $(SUDO_USER),,$(shell command -v go))
# systemd reads only /usr and /usr/local, wherever the programs are.
SYSTEM_LIB = $(if $(filter /usr /usr/,$(PREFIX)),/usr/lib,/usr/local/lib)
UNITS      = $(patsubst /usr/lib,/lib,$(SYSTEM_LIB))/systemd/system
INSTALLER  = DESTDIR='$(DESTDIR)' PREFIX='$(PREFIX)' conf/packaging/install.sh

install: $(if $(MAY_BUILD),build) ## install below PREFIX=/usr in DESTDIR; uninstall undoes that
	@$(INSTALLER) check $(PROGRAMS)
	@tree=$$(mktemp -d); trap 'rm -rf "$$tree"' EXIT; \
	MAKEFLAGS= make -s tree DESTDIR="$$tree" PREFIX='$(PREFIX)' VERSION='$(VERSION)' PROGRAMS='$(PROGRAMS)'; \
	$(INSTALLER) install "$$tree"

# The configuration and the cluster's state stay.
uninstall:
	@$(INSTALLER) uninstall

# All files of an installation or a package, in an empty DESTDIR.
tree:
	@test -n '$(DESTDIR)'
	install -D -m 755 -t $(DESTDIR)$(PREFIX)/sbin $(PROGRAMS)/{systoled,crm,systole-tools}
	@for t in $(TOOLS); do ln -sfn systole-tools $(DESTDIR)$(PREFIX)/sbin/$$t; done
	@for t in $(SHELL_TOOLS); do ln -sfn crm $(DESTDIR)$(PREFIX)/sbin/$$t; done
	@# DRBD's configuration is the same on both machines, and names its handlers in /usr/sbin.
	@mkdir -p $(DESTDIR)/usr/sbin; for t in $(filter drbd-%,$(TOOLS)); do test -L $(DESTDIR)/usr/sbin/$$t || ln -s $(PREFIX)/sbin/systole-tools $(DESTDIR)/usr/sbin/$$t; done
	install -d -m 755 $(DESTDIR)$(PREFIX)/lib/pacemaker
	@for d in $(DAEMONS); do ln -sfn ../../sbin/systole-tools $(DESTDIR)$(PREFIX)/lib/pacemaker/$$d; done
	install -d -m 755 $(DESTDIR)$(PREFIX)/lib/ocf/resource.d/systole
	@for a in $(AGENTS); do ln -sfn ../../../../sbin/crm $(DESTDIR)$(PREFIX)/lib/ocf/resource.d/systole/$$a; done
	install -D -m 644 -t $(DESTDIR)$(UNITS) conf/systemd/{systoled,systole-sbd}.service
	sed -i 's,=/usr/sbin/systoled,=$(PREFIX:/=)/sbin/systoled,' $(DESTDIR)$(UNITS)/systoled.service
	install -D -m 644 conf/systemd/systole.sysusers $(DESTDIR)$(SYSTEM_LIB)/sysusers.d/systole.conf
	install -D -m 644 conf/systemd/systole.tmpfiles $(DESTDIR)$(SYSTEM_LIB)/tmpfiles.d/systole.conf
	install -D -m 644 conf/systemd/needrestart.conf $(DESTDIR)/etc/needrestart/conf.d/systole.conf
	install -D -m 644 conf/schema/systole.rng $(DESTDIR)$(PREFIX)/share/pacemaker/systole.rng
	@for v in 1 2 3 4 5 6 7 8 9 10; do ln -sfn systole.rng $(DESTDIR)$(PREFIX)/share/pacemaker/pacemaker-3.$$v.rng; done
	install -D -m 644 -t $(DESTDIR)$(PREFIX)/share/man/man8 $(MANUALS)
	install -D -m 644 conf/systole.conf.5 $(DESTDIR)$(PREFIX)/share/man/man5/systole.conf.5
	@cd $(DESTDIR)$(PREFIX)/share/man && sed -i '1s/"Systole [^"]*"/"Systole $(VERSION)"/' man5/systole.conf.5 $(addprefix man8/,$(notdir $(MANUALS)))
	install -D -m 644 conf/generated/crm.bash $(DESTDIR)$(PREFIX)/share/bash-completion/completions/crm
	install -D -m 644 conf/generated/crm.zsh $(DESTDIR)$(PREFIX)/share/zsh/vendor-completions/_crm
	install -D -m 644 conf/generated/crm.fish $(DESTDIR)$(PREFIX)/share/fish/vendor_completions.d/crm.fish
	install -d -m 755 $(DESTDIR)$(PREFIX)/share/doc/systole/conf
	install -m 644 README.md CHANGELOG.md LICENSE conf/packaging/NOTICES.md conf/monitoring/alerts.yml conf/monitoring/dashboard.json $(DESTDIR)$(PREFIX)/share/doc/systole/
	cp -R docs $(DESTDIR)$(PREFIX)/share/doc/systole/
	cp -R conf/examples $(DESTDIR)$(PREFIX)/share/doc/systole/conf/
	rm $(DESTDIR)$(PREFIX)/share/doc/systole/conf/examples/*.go

package: packed ## a Debian package in build/; or rpm, or release for all of them
	conf/packaging/deb.sh $(STAGING) $(VERSION) $(TARGET_ARCH) $(PACKAGE_DIR)

rpm: packed
	conf/packaging/rpm.sh $(STAGING) $(VERSION) $(TARGET_ARCH) $(PACKAGE_DIR)

# Debian and RPM packages for amd64 and arm64, with SHA256SUMS, in build/release.
release:
	@for p in dpkg-deb rpmbuild; do command -v $$p >/dev/null || { echo "release: $$p is not installed; on Debian: apt-get install dpkg rpm" >&2; exit 1; }; done
	rm -rf build/release
	mkdir -p build/release
	$(MAKE) --no-print-directory package rpm GOARCH=amd64 PACKAGE_DIR=build/release
	$(MAKE) --no-print-directory package rpm GOARCH=arm64 PACKAGE_DIR=build/release
	cd build/release && sha256sum *.deb *.rpm | tee SHA256SUMS

packed: build
	rm -rf $(STAGING)
	$(MAKE) --no-print-directory tree PREFIX=/usr DESTDIR=$(CURDIR)/$(STAGING)

demo: build demo-tool ## watch failovers in namespaces (KEEP=1, and later demo-down)
	@bin/systole-demo run $(if $(KEEP),--keep) $(if $(PICTURE),--picture $(abspath $(PICTURE)))

demo-down: demo-tool
	@bin/systole-demo down

demo-tool:
	$(BUILD) -o bin/systole-demo ./integration/demo

# Tests are chosen by their directory, or by what they link. TESTED has all packages with tests.
TESTED   = $(patsubst systole/%,./%,$(shell go list -e -f '{{if or .TestGoFiles .XTestGoFiles}}{{.ImportPath}}{{end}}' ./...))
linking  = $$(go list -e -test -f '{{.ImportPath}} {{.Deps}}' ./... | sed -n 's,^systole\(\S*\)\.test .*$(1).*,.\1,p')
# These check the source tree and the manual, and start go, make or the programs for that.
TREE     = ./conf/release ./integration/structure ./integration/manual
# These run whole clusters in virtual time, and belong to make replay.
CLUSTERS = ./crm/node ./integration/sim
PRODUCT  = $(filter-out ./integration/% $(TREE) $(CLUSTERS),$(TESTED))

# $(call test,PACKAGES,FLAGS) is go test with the rules of integration/testrunner. With -trimpath it uses the objects of the build.
test  = $(if $(LONG),SYSTOLE_LONG=1) $(if $(RACE),CGO_ENABLED=1) go run -trimpath ./integration/testrunner test $(1) -trimpath -vet=off \
	-timeout $(if $(LONG),90m,30m) $(if $(RACE),-race) $(2) $(TESTFLAGS)
# Go's cache of test results does not see what the programs do that a test starts, so the suites go without it.
suite = SYSTOLE_BUILT=$(CURDIR)/bin $(call test,$(1),-count=1 $(2))
# Nor does it see the user, the kernel, installed programs or the recorded cases. This pattern skips no test, but is a part of the cache's key.
MACHINE = -skip "^machine-$$({ id; uname -r; ls -lR /usr/bin /usr/sbin /var/lib/dpkg/status $$SYSTOLE_CASES $$SYSTOLE_SPEC; } 2>&1 | cksum | tr ' ' -)"
# A recipe that begins with $(keep_going) runs all its commands, and fails if one of them has.
keep_going = set +e; failed=0; trap 'failed=1' ERR; trap 'exit $$failed' EXIT;

test: build ## the quick tests and a failover (PKG=./crm/api LONG=1 RACE=1)
ifdef PKG
	@$(call suite,$(PKG))
else
	@$(keep_going) \
	$(call test,$(PRODUCT),-short -p $$(($$(nproc) + 2)) $(MACHINE)); \
	$(call suite,$(TREE),-short); \
	$(call suite,./integration/namespaces/forming,-run '^TestPair$$')
endif

check: ## formatting, vet, staticcheck, dead code and tidy modules
	@export GOFLAGS="$$(go env GOFLAGS) -trimpath"; $(keep_going) \
	if gofmt -l agents cmd conf crm integration resources | grep .; then echo 'remedy: gofmt -w'; failed=1; fi; \
	go vet ./...; \
	go run honnef.co/go/tools/cmd/staticcheck@v0.8.2 ./...; \
	dead=$$(go run golang.org/x/tools/cmd/deadcode@v0.54.0 ./...); \
	if printf %s "$$dead" | grep -vEf <(grep '^[^#]' .ci/unreached); then echo 'remedy: call it, delete it, or list it in .ci/unreached'; failed=1; fi; \
	go mod tidy -diff

precommit: check test ## both of these; the quick tests run only if their code has changed

golden: gen ## rewrite the generated and the golden files; gen only the former
	SYSTOLE_BUILT=$(CURDIR)/bin go test -trimpath $(call linking,cockroachdb/datadriven) -rewrite
	@git diff --stat

gen: build
	go generate ./conf
	go run ./integration/manual

# It draws the manual's pictures, and needs graphviz.
diagrams:
	for source in docs/diagrams/*.dot; do dot -Tsvg -o $${source%.dot}.svg $$source || exit; done

# They run one after the other, because the last two measure real time.
suites: build ## slow tests too, with real servers and namespaces; long for all
	@$(keep_going) \
	$(call test,$(filter-out ./agents ./agents/%,$(PRODUCT)),$(MACHINE)); \
	$(call suite,./agents/...,-p $(if $(LONG),1,4)); \
	$(call suite,$(filter-out $(CLUSTERS),$(filter ./integration/% $(TREE),$(TESTED))),$(if $(LONG),-p 1))

long:
	@$(MAKE) --no-print-directory LONG=1 $(if $(PKG),test,suites)

# With this overlay for Go's runtime a seed repeats exactly. REPLAY=0 leaves it out.
OVERLAY = $(if $(filter 0,$(REPLAY)),,$$(go run ./integration/sim/overlay build/replay))
SEEDED  = SYSTOLE_SEED=$(SEED) SYSTOLE_SIM_TRACES=$(CURDIR)/build/sim

replay: ## the stories of whole clusters in virtual time (PKG= RUN= SEED=)
	@$(SEEDED) $(call test,$(or $(PKG),$(CLUSTERS)),$(OVERLAY) -count=1 $(if $(RUN),-v -run '^$(RUN)$$'))

sim: ## clusters under random faults (SEED= COUNT= NODES= RUN=TestChain)
	$(SEEDED) SYSTOLE_COUNT=$(or $(COUNT),300) SYSTOLE_SIM_NODES=$(NODES) \
		$(call test,./integration/sim,$(OVERLAY) -count=1 -timeout 0 -v -run '$(or $(RUN),TestSim$$)')
	@$(if $(RUN)$(NODES),,$(MAKE) --no-print-directory sim RUN=TestPages COUNT=$$((($(or $(COUNT),300) + 9) / 10)))

sim-mutants: ## remove each safety rule, and expect a red test (RUN=pair/P7)
	$(SEEDED) SYSTOLE_MUTANTS=1 SYSTOLE_SIM_OVERLAY=$(OVERLAY) $(call test,./integration/mutants,-count=1 -timeout 0 -v -run 'TestMutants/$(RUN)')

chaos: build demo-tool ## real daemons under random faults (SEED= TIME=60s PAIR=1 D=2s)
	@bin/systole-demo chaos $(if $(SEED),--seed $(SEED)) --time $(TIME) $(if $(PAIR),--pair) $(if $(D),--detect-within $(D))

oracle: $(if $(FROM),,build) ## judge health; RUN=TestTwin judges by a lone server (SEED= COUNT=)
	SYSTOLE_SEED=$(SEED) SYSTOLE_COUNT=$(or $(COUNT),$(if $(RUN),20,100)) SYSTOLE_BUILT=$(abspath $(or $(FROM),bin)) \
		$(call test,./integration/namespaces/oracle,-count=1 -v -timeout 0 -run '^$(or $(RUN),TestOracle)$$')

upgrade: build ## from the last release to this code and back, under load
	SYSTOLE_UPGRADE=1 $(call suite,./integration/namespaces/forming ./integration/namespaces/standby,-v -run 'Upgrade|ChecksAcrossReleases')

# The suites systemd and pair install the package in Debians of their own. Each has a name, and is linked from build/roots.
ROOTS         = $(ROOTS_$(RUN))
ROOTS_pair    = site service hosting
ROOTS_systemd = site service routing patroni office servers clients $(if $(filter bookworm,$(DEBIAN)),upgrade)
ROOT_site     = $(call root,$(DEBIAN),packages)
ROOT_clients  = $$(integration/debian-root $(DEBIAN) systemd systemd-sysv dbus iproute2 iputils-ping pcs crmsh)
ROOT_upgrade  = $$(integration/debian-upgrade bookworm trixie $$(cat integration/lab/systemd/upgrade.packages))
link_root     = root=$(or $(ROOT_$(1)),$(call root,bookworm,$(1).packages)); ln -s $$root build/roots/$(1);

# Compressing the package would take over a minute, and each machine would have to unpack it.
lab bench-year bench-host: export DPKG_DEB_COMPRESSOR_TYPE = none
lab bench-year: PACKAGE_DIR = build/uncompressed
lab: $(if $(ROOTS),package,build) ## machines with systemd or with kernels of their own (RUN=pair)
	$(BUILD) -o bin/lab-guest ./integration/lab/guest
	$(if $(filter systemd,$(RUN)),go test -trimpath -c -o bin/ ./agents/support/process)
	rm -rf build/roots; mkdir -p build/roots; $(foreach name,$(ROOTS),$(call link_root,$(name)))
	$(if $(filter lvs pair,$(or $(RUN),lvs)),kernel=$$(integration/lab/build-kernel);) \
	$(if $(filter pair,$(RUN)),SYSTOLE_WORDPRESS=$$(integration/wordpress-archive)) \
	SYSTOLE_LAB=1 SYSTOLE_LAB_DIR=$(CURDIR)/build/lab SYSTOLE_LAB_KERNEL=$$kernel SYSTOLE_ROOT=$$(readlink build/roots/site) SYSTOLE_PACKAGE=$(DEB) \
		$(call suite,./integration/lab/$(or $(RUN),...),-timeout $(LABTIME) -p 1 -v)

# It saves what the release in COMMITS stores, as test data for integration/stored.
stored-data:
	SYSTOLE_SAVE='$(COMMITS)' $(MAKE) --no-print-directory lab RUN=systemd ROOTS=site TESTFLAGS='-run TestSaveStoredData'

prop: ## property tests with other inputs each time (PKG= CHECKS= SEED=)
	$(call test,$(or $(PKG),$(call linking,pgregory.net/rapid)),-count=1 -run Prop -timeout 2h -rapid.checks=$(CHECKS) -rapid.seed=$(or $(SEED),0))

fuzz: ## fuzz one parser (PKG=./crm/config/cib TARGET=FuzzParse FUZZTIME=)
	go test -run '^$$' -fuzz '^$(TARGET)$$' -fuzztime $(FUZZTIME) $(PKG)

explore: ## look for failures with new seeds and all fuzzers (MINUTES=60)
	integration/explore $(or $(MINUTES),60)

parity: build ## score the scheduler on CASES; differential on random events
	@test -d $(CASES) || { echo "parity: no cases in $(CASES); the project's own golden cases still run: go test ./crm/planning/scheduler"; exit 0; }; \
	go run ./integration/scheduler/parity -cases $(CASES) -cmd bin/crm_simulate -floor integration/scheduler/parity/floor

differential: build
	reference=$(or $(REFERENCE),$$(integration/debian-root trixie pacemaker-cli-utils)); \
	go run ./integration/scheduler/differential -reference $$reference $(if $(wildcard $(CASES)),-cases $(CASES)) -random $(or $(COUNT),300) \
		-seed $(or $(SEED),1) -floor 99 -keep build/differential

verify: ## the steps of one AREA of .ci/areas, or of all, as for a release
	@.ci/run -complete $(AREA)

bench: ## list the benchmarks
	@awk 'BEGIN {FS = ":.*## "} /^[a-z-]+:.*## / {printf "%-16s %s\n", $$1, $$2}' integration/bench.mk

include integration/bench.mk

vuln:
	go run golang.org/x/vuln/cmd/govulncheck@v1.11.0 ./...

clean: ## remove what was built
	rm -rf bin build
