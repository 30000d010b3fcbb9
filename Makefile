# Systole. `make` alone lists what a contributor needs, and `make help` everything; README.md tells the story.

SHELL       := /bin/bash
.SHELLFLAGS := -o pipefail -ec
.DEFAULT_GOAL := usage
.PHONY: $(shell grep -oE '^[a-z-]+:' $(MAKEFILE_LIST) | tr -d :)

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
AGENTS := Delay Dummy Filesystem IPaddr2 IPsrcaddr Route Stateful apache check controld drbd entrance exportfs gate httpd ipvs mysql nfsserver nginx notify php-fpm realserver relay script track vrrp website wordpress

PREFIX     ?= /usr
COUNT      ?= 300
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
# These suites of the lab install the package in a Debian of their own.
WITH_SYSTEMD = $(filter systemd pair,$(RUN))
# It makes some targets one after the other, and goes on after a failure.
EACH = $(MAKE) --no-print-directory --keep-going -j1

##@ Using it

usage:
	@$(EACH) help | grep -E '^  (build|demo|precommit|test|golden) '
	@echo 'make help lists all targets.'

help: ## list all targets
	@awk 'BEGIN {FS = ":.*## "} /^##@/ {printf "\n%s\n", substr($$0, 5)} /^[a-z-]+:.*## / {printf "  %-16s %s\n", $$1, $$2}' $(MAKEFILE_LIST)

# Programs for another architecture (GOARCH=arm64) are built below build/, never into bin/.
TARGET_ARCH = $(or $(GOARCH),$(shell go env GOARCH 2>/dev/null))
CROSS       = $(filter-out $(shell go env GOHOSTARCH 2>/dev/null),$(TARGET_ARCH))
PROGRAMS    = $(if $(CROSS),build/$(CROSS)/bin,bin)
STAGING     = $(if $(CROSS),build/$(CROSS)/root,build/root)
PACKAGE_DIR = build
MANUALS     = $(wildcard conf/generated/*.8)

version: ## print the version
	@echo $(VERSION)

build: ## build everything into bin/
	$(BUILD) -o $(PROGRAMS)/ ./cmd/systoled ./cmd/crm ./cmd/systole-tools
	@for t in $(TOOLS) $(DAEMONS); do ln -sfn systole-tools $(PROGRAMS)/$$t; done
	@for t in $(SHELL_TOOLS); do ln -sfn crm $(PROGRAMS)/$$t; done

# Under sudo, install takes what "make build" has left: root may have no Go, and should own nothing in this tree.
MAY_BUILD = $(if $(SUDO_USER),,$(shell command -v go))
# systemd reads only /usr and /usr/local, wherever the programs are.
SYSTEM_LIB = $(if $(filter /usr /usr/,$(PREFIX)),/usr/lib,/usr/local/lib)
UNITS      = $(patsubst /usr/lib,/lib,$(SYSTEM_LIB))/systemd/system
INSTALLER  = DESTDIR='$(DESTDIR)' PREFIX='$(PREFIX)' conf/packaging/install.sh

install: $(if $(MAY_BUILD),build) ## install below PREFIX (default /usr) in DESTDIR, with the systemd units
	@$(INSTALLER) check $(PROGRAMS)
	@tree=$$(mktemp -d); trap 'rm -rf "$$tree"' EXIT; \
	MAKEFLAGS= make -s tree DESTDIR="$$tree" PREFIX='$(PREFIX)' VERSION='$(VERSION)' PROGRAMS='$(PROGRAMS)'; \
	$(INSTALLER) install "$$tree"

uninstall: ## remove what install has put below the same PREFIX; the configuration and the cluster's state stay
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

package: packed ## a Debian package in build/ (VERSION=1.0.1~rc1 GOARCH=arm64)
	conf/packaging/deb.sh $(STAGING) $(VERSION) $(TARGET_ARCH) $(PACKAGE_DIR)

rpm: packed ## an RPM package in build/ (VERSION=1.0.1~rc1 GOARCH=arm64)
	conf/packaging/rpm.sh $(STAGING) $(VERSION) $(TARGET_ARCH) $(PACKAGE_DIR)

release: ## Debian and RPM packages for amd64 and arm64, with SHA256SUMS, in build/release
	@for p in dpkg-deb rpmbuild; do command -v $$p >/dev/null || { echo "release: $$p is not installed; on Debian: apt-get install dpkg rpm" >&2; exit 1; }; done
	rm -rf build/release
	mkdir -p build/release
	$(MAKE) --no-print-directory package rpm GOARCH=amd64 PACKAGE_DIR=build/release
	$(MAKE) --no-print-directory package rpm GOARCH=arm64 PACKAGE_DIR=build/release
	cd build/release && sha256sum *.deb *.rpm | tee SHA256SUMS

packed: build
	rm -rf $(STAGING)
	$(MAKE) --no-print-directory tree PREFIX=/usr DESTDIR=$(CURDIR)/$(STAGING)

demo: build demo-tool ## a virtual IP and a web server through failures, on three nodes and on a pair, in namespaces (KEEP=1 leaves three nodes up; PICTURE=file.svg)
	@bin/systole-demo run $(if $(KEEP),--keep) $(if $(PICTURE),--picture $(abspath $(PICTURE)))

demo-down: demo-tool ## end a demo left up by KEEP=1
	@bin/systole-demo down

demo-tool:
	$(BUILD) -o bin/systole-demo ./integration/demo

##@ Proving it

# Tests are chosen by their directory, or by what they link. TESTED has all packages with tests.
TESTED   = $(patsubst systole/%,./%,$(shell go list -e -f '{{if or .TestGoFiles .XTestGoFiles}}{{.ImportPath}}{{end}}' ./...))
linking  = $$(go list -e -test -f '{{.ImportPath}} {{.Deps}}' ./... | sed -n 's,^systole\(\S*\)\.test .*$(1).*,.\1,p')
# These check the source tree and the manual, and start go, make or the programs for that.
TREE     = ./conf/release ./integration/structure ./integration/manual
CLUSTERS = ./crm/node ./integration/sim
PRODUCT  = $(filter-out ./integration/% $(TREE),$(TESTED))

# $(call test,PACKAGES,FLAGS) is go test with the rules of integration/testrunner. With -trimpath it uses the objects of the build.
test  = go run -trimpath ./integration/testrunner test $(1) -trimpath -vet=off -timeout $(if $(SYSTOLE_LONG),90m,30m) $(2) $(TESTFLAGS)
# Go's cache of test results does not see what the programs do that a test starts, so the suites go without it.
suite = SYSTOLE_BUILT=$(CURDIR)/bin $(call test,$(1),-count=1 $(2))
# Nor does it see the user, the kernel, installed programs or the recorded cases. This pattern skips no test, but is a part of the cache's key.
MACHINE = -skip "^machine-$$({ id; uname -r; ls -lR /usr/bin /usr/sbin /var/lib/dpkg/status $$SYSTOLE_CASES $$SYSTOLE_SPEC; } 2>&1 | cksum | tr ' ' -)"

precommit: ## before a commit: make check, the generated files, the structure tests and the quick tests of what has changed
	@$(EACH) check test-tree test-quick

check: ## formatting, vet, staticcheck, dead code, tidy modules
	@GOFLAGS="$$(go env GOFLAGS) -trimpath" $(EACH) gofmt vet staticcheck deadcode tidy
gofmt:
	@! gofmt -l agents cmd conf crm integration resources | grep . || { echo 'remedy: gofmt -w'; exit 1; }
vet:
	go vet ./...
staticcheck:
	go run honnef.co/go/tools/cmd/staticcheck@v0.8.2 ./...
deadcode:
	@dead=$$(go run golang.org/x/tools/cmd/deadcode@v0.54.0 ./...); \
	! grep -vEf <(grep '^[^#]' .ci/unreached) <<<"$$dead" || { echo 'remedy: call it, delete it, or list it in .ci/unreached'; exit 1; }
tidy:
	go mod tidy -diff

test: $(if $(PKG),build) ## the quick tests and one failover in namespaces (PKG=./crm/node for all tests of one package)
	@$(if $(PKG),$(call suite,$(PKG)),$(EACH) test-quick test-tree test-failover)
test-quick:
	@$(call test,$(PRODUCT),-short -p $$(($$(nproc) + 2)) $(MACHINE))
test-tree: build
	@$(call suite,$(TREE),-short)
test-failover: build
	@$(call suite,./integration/namespaces/forming,-run '^TestPair$$')

# Each package is in one of these groups. They run one after the other, because the last two measure real time.
suites: ## all tests that need no lab: also whole clusters in virtual time and in namespaces, and agents with real servers
	@$(EACH) suite-units suite-clusters suite-agents suite-integration
suite-units:
	@$(call test,$(filter-out ./agents ./agents/% $(CLUSTERS),$(PRODUCT)),$(MACHINE))
suite-clusters:
	@$(call suite,$(CLUSTERS))
suite-agents:
	@$(call suite,./agents/...,-p $(if $(SYSTOLE_LONG),1,4))
suite-integration: build
	@$(call suite,$(filter-out $(CLUSTERS),$(filter ./integration/% $(TREE),$(TESTED))),$(if $(SYSTOLE_LONG),-p 1))

long: ## make suites with the tests that take minutes (PKG=./agents/mysql for one package; SYSTOLE_MYSQL=directory of bin/mysqld and mysqldump)
	@SYSTOLE_LONG=1 $(EACH) $(if $(PKG),test,suites)

race: ## the product's tests under the race detector (PKG=./crm/node for one package; needs a C compiler)
	CGO_ENABLED=1 $(call test,$(or $(PKG),./crm/... ./resources/... ./agents/...),-count=1 -race)

foreign: build ## Debian's agents with real database servers, fence_scsi, Puppet and Ansible (RUN=Galera for one; root)
	SYSTOLE_FOREIGN=1 $(call suite,./integration/namespaces/foreign,-timeout 60m $(if $(RUN),-run $(RUN)))

upgrade: build ## from the last release, built out of Git's history, to this one under load, and back; an older one is refused
	SYSTOLE_UPGRADE=1 $(call suite,./integration/namespaces/forming ./integration/namespaces/standby,-v -p 1 -run 'Upgrade|ChecksAcrossReleases')

stored-data: package ## save what a release stores as test data, for integration/stored (COMMITS=its commit; root)
	$(BUILD) -o bin/lab-guest ./integration/lab/guest
	root=$(call root,bookworm,packages); SYSTOLE_SAVE='$(COMMITS)' SYSTOLE_ROOT=$$root SYSTOLE_PACKAGE=$(DEB) SYSTOLE_LAB=1 SYSTOLE_LAB_BIN=$(CURDIR)/bin \
	SYSTOLE_LAB_DIR=$(CURDIR)/build/lab $(call test,./integration/lab/systemd,-count=1 -v -run TestSaveStoredData)

verify: ## what has no current verdict in one area of .ci/areas (AREA=pair; AGAIN=TestName repeats a failed test alone; root)
	@go run ./integration/testrunner $(if $(AGAIN),-again $(AGAIN) $(AREA),$(or $(AREA),''))

verify-all: ## all areas, with one table of verdicts at the end (root)
	@go run ./integration/testrunner

verdicts: ## the table of verdicts, without running anything (AREA=pair; ALL=1 lists each test)
	@go run ./integration/testrunner -show $(if $(ALL),-all) $(AREA)

# With this overlay for Go's runtime a seed repeats exactly. REPLAY=0 leaves it out.
OVERLAY  = $(if $(filter 0,$(REPLAY)),,$$(go run ./integration/sim/overlay build/replay))
simulate = SYSTOLE_SIM_SEED=$(SEED) SYSTOLE_SIM_TRACES=$(CURDIR)/build/sim $(call test,./integration/sim,$(OVERLAY) -count=1 -timeout 0 -v $(1))

sim: ## whole clusters in virtual time under seeded faults (SEED= COUNT= NODES=; REPLAY=0 for Go's own runtime; RUN=TestPair for stories, RUN=TestChain for long-lived clusters)
	SYSTOLE_SIM_COUNT=$(COUNT) SYSTOLE_SIM_NODES=$(NODES) $(call simulate,-run '$(or $(RUN),TestSim$$)')

sim-forecast: ## compare the failover forecast with a power cut, in random configurations (SEED= COUNT=)
	SYSTOLE_SIM_COUNT=$(COUNT) $(call simulate,-run 'TestForecast$$')

sim-replay: ## play three seeds and a failing one twice, and compare their traces (SEED=)
	$(call simulate,-run 'Repeat$$')

sim-mutants: ## remove safety rules from the product, one at a time; each must turn a test red (RUN=store or RUN=pair/P7 for some; SEED=)
	SYSTOLE_MUTANTS=1 SYSTOLE_SIM_OVERLAY=$(OVERLAY) SYSTOLE_SIM_SEED=$(SEED) SYSTOLE_SIM_TRACES=$(CURDIR)/build/sim \
	$(call test,./integration/mutants,-count=1 -timeout 0 -v -run 'TestMutants/$(RUN)')

explore: ## look for new failures with fresh seeds and all fuzz targets (MINUTES=60)
	integration/explore $(or $(MINUTES),60)

chaos: build demo-tool ## real daemons in namespaces under seeded faults, with checks at rest between them (SEED= TIME=60s PAIR=1 D=2s)
	@bin/systole-demo chaos $(if $(SEED),--seed $(SEED)) --time $(TIME) $(if $(PAIR),--pair) $(if $(D),--detect-within $(D))

oracle: build ## break sites at random; within a minute, a client must be served or crm health be critical, also after a power cut (SEED= COUNT=100; root)
	SYSTOLE_ORACLE_SEED=$(SEED) SYSTOLE_ORACLE_COUNT=$(if $(filter file,$(origin COUNT)),100,$(COUNT)) \
		$(call suite,./integration/namespaces/oracle,-v -timeout 0 -run TestOracle)

# Compressing the package would take over a minute, and each machine would have to unpack it.
lab bench-year bench-host stored-data: export DPKG_DEB_COMPRESSOR_TYPE = none
lab bench-year stored-data: PACKAGE_DIR = build/uncompressed
lab: $(if $(WITH_SYSTEMD),package,build) ## real kernels: power cuts, frozen nodes, fencing, in User-Mode Linux (RUN=name for one suite; root)
	$(BUILD) -o bin/lab-guest ./integration/lab/guest
	$(if $(filter systemd,$(RUN)),routing=$(call root,bookworm,routing.packages); patroni=$(call root,bookworm,patroni.packages); office=$(call root,bookworm,office.packages); servers=$(call root,bookworm,servers.packages);) \
	$(if $(WITH_SYSTEMD),root=$(call root,$(DEBIAN),packages); services=$(call root,bookworm,service.packages);) \
	$(if $(filter systemd,$(RUN)),go test -c -o bin/ ./agents/support/process; clients=$$(integration/debian-root $(DEBIAN) systemd systemd-sysv dbus iproute2 iputils-ping pcs crmsh);) \
	$(if $(filter systemd-bookworm,$(RUN)-$(DEBIAN)),upgrade=$$(integration/debian-upgrade bookworm trixie $$(cat integration/lab/systemd/upgrade.packages));) \
	$(if $(filter lvs pair,$(or $(RUN),lvs)),kernel=$$(integration/lab/build-kernel);) \
	$(if $(filter pair,$(RUN)),SYSTOLE_WORDPRESS=$$(integration/wordpress-archive)) \
	SYSTOLE_LAB_KERNEL=$$kernel SYSTOLE_UPGRADE_ROOT=$$upgrade SYSTOLE_CLIENTS_ROOT=$$clients SYSTOLE_SERVICE_ROOT=$$services SYSTOLE_ROOT=$$root SYSTOLE_PACKAGE=$(DEB) \
	SYSTOLE_OFFICE_ROOT=$$office SYSTOLE_SERVERS_ROOT=$$servers SYSTOLE_ROUTING_ROOT=$$routing SYSTOLE_PATRONI_ROOT=$$patroni SYSTOLE_LAB=1 SYSTOLE_LAB_BIN=$(CURDIR)/bin SYSTOLE_LAB_DIR=$(CURDIR)/build/lab \
		$(call test,./integration/lab/$(or $(RUN),...),-count=1 -timeout $(LABTIME) -p 1 -v)

systemd: ## the package on machines with systemd: reboots, upgrades, lack of memory (DEBIAN=trixie; root)
	$(MAKE) --no-print-directory lab RUN=systemd

platforms: build package ## Debian's kernels in QEMU: AppArmor, a blacklisted watchdog, NFS locks, arm64 (SYSTOLE_MYSQL=directory of bin/mysqld; root)
	$(MAKE) --no-print-directory build GOARCH=arm64
	integration/platforms/run arm64 build/arm64/bin
	integration/platforms/run nfs bin
	integration/platforms/run amd64 build/systole_$(VERSION)_amd64.deb

lab-full: ## every suite of the lab with every variant of the site, and all tables at the end (RUN=three for one suite; 45 minutes; root)
	@mkdir -p build; status=0; \
	SYSTOLE_LAB_FULL=1 $(MAKE) --no-print-directory lab LABTIME=60m 2>&1 | tee build/lab-full.log || status=$$?; \
	grep -E '^(\||.*, detect-within )' build/lab-full.log || true; exit $$status

prop: ## property tests with CHECKS random inputs each, others in each run (SEED=1 draws the same)
	go test -count=1 -run Prop -timeout 60m $(call linking,pgregory.net/rapid) -rapid.checks=$(CHECKS) -rapid.seed=$(or $(SEED),0)

prop-scheduler: ## plan for CHECKS random clusters with every feature mixed (SEED=0 draws others each time)
	$(call test,./crm/planning/scheduler/... ./crm/control/plancache ./crm/planning/status,-count=1 -run Prop -timeout 2h -rapid.checks=$(CHECKS) -rapid.seed=$(or $(SEED),1))

fuzz: ## fuzz one target: make fuzz PKG=./crm/config/cib TARGET=FuzzParse FUZZTIME=30s
	go test -run '^$$' -fuzz '^$(TARGET)$$' -fuzztime $(FUZZTIME) $(PKG)

parity: build ## score the scheduler against the reference's cases in CASES
	@test -d $(CASES) || { echo "parity: no cases in $(CASES); the project's own golden cases still run: go test ./crm/planning/scheduler"; exit 0; }; \
	go run ./integration/scheduler/parity -cases $(CASES) -cmd bin/crm_simulate -floor integration/scheduler/parity/floor

differential: build ## plans after random events, beside Debian 13's crm_simulate (SEED= COUNT= CASES=; REFERENCE=program, or root to install one)
	reference=$(or $(REFERENCE),$$(integration/debian-root trixie pacemaker-cli-utils)); \
	go run ./integration/scheduler/differential -reference $$reference $(if $(wildcard $(CASES)),-cases $(CASES)) -random $(COUNT) \
		-seed $(or $(SEED),1) -floor 99 -keep build/differential

gen: build ## reference, manual pages and completion scripts, from the tables and commands in the code
	go generate ./conf
	go run ./integration/manual

diagrams: ## the manual's pictures, from docs/diagrams/*.dot (needs graphviz)
	for source in docs/diagrams/*.dot; do dot -Tsvg -o $${source%.dot}.svg $$source || exit; done

golden: gen ## rewrite the generated files and all golden files, then show what changed
	SYSTOLE_BUILT=$(CURDIR)/bin go test -trimpath $(call linking,cockroachdb/datadriven) -rewrite
	@git diff --stat

cover: ## coverage by package
	go test -cover ./...

vuln: ## known vulnerabilities in what we link
	go run golang.org/x/vuln/cmd/govulncheck@v1.11.0 ./...

##@ Measuring it

bench-all: build demo-tool ## the figures of docs/performance.md in one run, kept in build/bench-all.log (85 minutes; root)
	@mkdir -p build; $(MAKE) --no-print-directory --silent measurements 2>&1 | tee build/bench-all.log

# "load" comes last: on a slow machine it fails for its targets, which must not cost the other figures.
measurements:
	@echo "$$(date -u +%F), $$(bin/crm --version), $$(nproc) cores of$$(grep -m1 'model name' /proc/cpuinfo | cut -d: -f2), Linux $$(uname -r)"
	bin/systole-demo failover --trials 10
	bin/systole-demo failover --trials 8 --peers
	$(MAKE) bench-year
	$(MAKE) bench-host
	SYSTOLE_LONG=1 go test -count=1 -v -run TestSite ./integration/namespaces/website | grep -E '^(ok|FAIL)|--- |after the proof'
	$(MAKE) bench-quiet IDLE=1m BUSY=1m
	$(MAKE) bench-scheduler ROWS=small,steady,fresh,lost32
	$(MAKE) bench-growth NODES=3,7 RESOURCES=50,500,2000 D=350ms
	$(MAKE) bench-growth NODES=24 RESOURCES=50,500
	bin/systole-demo load --native
	bin/systole-demo load

bench: build demo-tool ## store and scheduler; then tools, 100 resources, idle daemons and a cold start on three nodes
	go test -run '^$$' -bench . -benchtime 2s ./crm/consensus/store ./crm/consensus/command ./crm/config/cib ./crm/planning/scheduler
	@bin/systole-demo load
	@bin/systole-demo load --native

bench-growth: build demo-tool ## clusters of several sizes with more and more resources; no lease may be lost (NODES=3,24 RESOURCES=50,500 D=2s)
	@bin/systole-demo growth $(if $(NODES),--nodes $(NODES)) $(if $(RESOURCES),--resources $(RESOURCES)) $(if $(D),--detect-within $(D))

bench-checks: ## lag and processor time of checking 1000 real servers each second on one core (TIME=60s)
	go test -run '^$$' -bench Second -benchtime $(patsubst %s,%,$(TIME))x ./agents/support/check/runner

bench-scheduler: build ## processor time and memory of scheduling, beside Debian's crm_simulate (ROWS=all REPS=3)
	@install -D -m 755 bin/systole-tools build/bench/crm_simulate # as users have it: what a linker has just written starts more slowly
	go run ./integration/scheduler/bench -ours build/bench/crm_simulate $(if $(ROWS),-rows $(ROWS)) -reps $(or $(REPS),3)

bench-failover: build demo-tool ## client outages by cause, with their phases (TRIALS=20 D=350ms; PEERS=1 beside keepalived and Pacemaker, PEERS=pairs or PEERS=fencing only those rows)
	@bin/systole-demo failover --trials $(or $(TRIALS),20) $(if $(D),--detect-within $(D)) $(if $(filter pairs fencing,$(PEERS)),--$(PEERS),$(if $(PEERS),--peers))

bench-year: package ## a year's kinds of event on pairs with systemd, beside keepalived and Pacemaker (EVENTS='pauses|typo' PAIRS=systole; root)
	root=$(call root,$(DEBIAN),year.packages); sites=$(call root,$(DEBIAN),packages); \
	SYSTOLE_ROOT=$$root SYSTOLE_SITE_ROOT=$$sites SYSTOLE_PACKAGE=$(DEB) \
	SYSTOLE_LAB_DIR=$(CURDIR)/build/lab SYSTOLE_YEAR=1 SYSTOLE_BENCH_EVENTS='$(EVENTS)' SYSTOLE_BENCH_PAIRS='$(PAIRS)' \
		go test -C integration/lab/systemd -count=1 -timeout 90m -run '^TestYear$$' $(TESTFLAGS) | tee build/bench-year.log
	$(if $(EVENTS)$(PAIRS),,SYSTOLE_YEAR=1 $(MAKE) lab RUN=pair TESTFLAGS='-run TestYearOfDirectors' | tee -a build/bench-year.log)

# Two large hosts have more processes than a kernel allows by default, so the limit is raised until the run ends.
HOST_PIDS = 131072
HOST_DEB  = $(filter %.deb,$(FROM))
bench-host: $(if $(FROM),,build) ## outages and idle cost on an empty host and on a large one, beside keepalived (ROWS='move|idle' PAIRS=vip SCALE=100 TRIALS=3; FROM=another .deb or bin directory; root)
	@mkdir -p build
ifeq ($(HOST_DEB),)
	rm -rf build/bench-host
	$(MAKE) --silent tree PREFIX=/usr DESTDIR=$(CURDIR)/build/bench-host/root PROGRAMS=$(or $(FROM),bin)
	conf/packaging/deb.sh build/bench-host/root $(VERSION) $(TARGET_ARCH) build/bench-host
endif
	root=$(call root,$(DEBIAN),year.packages); sites=$(call root,$(DEBIAN),packages); deb=$$(realpath -e $(or $(HOST_DEB),build/bench-host/*.deb)); \
	limit=/proc/sys/kernel/pid_max; pids=$$(cat $$limit); \
	if ((pids < $(HOST_PIDS) && $(or $(SCALE),100) > 25)); then trap "echo $$pids >$$limit" EXIT; echo $(HOST_PIDS) >$$limit; fi; \
	SYSTOLE_ROOT=$$root SYSTOLE_SITE_ROOT=$$sites SYSTOLE_PACKAGE=$$deb SYSTOLE_LAB_DIR=$(CURDIR)/build/lab SYSTOLE_HOST=1 \
	SYSTOLE_BENCH_ROWS='$(ROWS)' SYSTOLE_BENCH_PAIRS='$(PAIRS)' SYSTOLE_BENCH_SCALE=$(or $(SCALE),100) SYSTOLE_BENCH_TRIALS=$(or $(TRIALS),3) \
		go test -C integration/lab/systemd -count=1 -timeout 60m -run '^TestHost$$' $(TESTFLAGS) | tee build/bench-host.log

bench-idle: build ## processor time of an idle pair with a vip site, beside the latest release (FROM=another bin directory; root)
	SYSTOLE_IDLE_FROM=$(or $(abspath $(FROM)),release) $(call suite,./integration/namespaces/oracle,-v -run TestIdleCost)

bench-quiet: build demo-tool ## false alarms while the machine is idle, and while it is busy (IDLE=10m BUSY=2m D=350ms)
	@bin/systole-demo quiet --time $(or $(IDLE),10m) $(if $(D),--detect-within $(D))
	@bin/systole-demo quiet --time $(or $(BUSY),2m) $(if $(D),--detect-within $(D)) --burn $$(nproc)

##@ Keeping house

ci-bare: ## run .ci/run in a fresh Debian 12 root plus Go (root; needs debootstrap)
	.ci/bare

clean: ## remove what was built
	rm -rf bin build
