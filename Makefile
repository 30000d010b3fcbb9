# Systole. `make` alone lists what there is; README.md tells the story.

SHELL       := /bin/bash
.SHELLFLAGS := -o pipefail -ec
.DEFAULT_GOAL := help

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
DESTDIR    ?=
SEED       ?=
COUNT      ?= 300
NODES      ?=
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
DEBIAN_ROOT = integration/debian-root $(DEBIAN) $$(cat integration/lab/systemd/packages)
ROUTING_ROOT = integration/debian-root bookworm $$(cat integration/lab/systemd/routing.packages)
YEAR_ROOT   = integration/debian-root $(DEBIAN) $$(cat integration/lab/systemd/year.packages)
UPGRADE_ROOT = integration/debian-upgrade bookworm trixie $$(cat integration/lab/systemd/upgrade.packages)
SERVICE_ROOT = integration/debian-root bookworm $$(cat integration/lab/systemd/service.packages)
OFFICE_ROOT = integration/debian-root bookworm $$(cat integration/lab/systemd/office.packages)
PATRONI_ROOT = integration/debian-root bookworm $$(cat integration/lab/systemd/patroni.packages)
CLIENTS_ROOT = integration/debian-root $(DEBIAN) systemd systemd-sysv dbus iproute2 iputils-ping pcs crmsh
# These suites of the lab install the package in a Debian of their own.
WITH_SYSTEMD = $(filter systemd pair,$(RUN))
SOURCES     = agents cmd conf crm integration resources
STATICCHECK = go run honnef.co/go/tools/cmd/staticcheck@v0.8.2
DEADCODE    = go run golang.org/x/tools/cmd/deadcode@v0.51.0

##@ Using it

help: ## list the targets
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
	@mkdir -p $(PROGRAMS)
	$(BUILD) -o $(PROGRAMS)/ ./cmd/systoled ./cmd/crm ./cmd/systole-tools
	@for t in $(TOOLS) $(DAEMONS); do ln -sfn systole-tools $(PROGRAMS)/$$t; done
	@for t in $(SHELL_TOOLS); do ln -sfn crm $(PROGRAMS)/$$t; done

# Under sudo, install takes what "make build" has left: root may have no Go, and should own nothing in this tree.
MAY_BUILD = $(if $(SUDO_USER),,$(shell command -v go))
# systemd reads only /usr and /usr/local, wherever the programs are.
SYSTEM_LIB = $(if $(filter /usr /usr/,$(PREFIX)),/usr/lib,/usr/local/lib)
UNITS      = $(patsubst /usr/lib,/lib,$(SYSTEM_LIB))/systemd/system
INSTALLER  = DESTDIR='$(DESTDIR)' PREFIX='$(PREFIX)' conf/packaging/install.sh

.PHONY: uninstall tree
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
	install -D -m 755 $(PROGRAMS)/systoled $(DESTDIR)$(PREFIX)/sbin/systoled
	install -D -m 755 $(PROGRAMS)/crm $(DESTDIR)$(PREFIX)/sbin/crm
	install -D -m 755 $(PROGRAMS)/systole-tools $(DESTDIR)$(PREFIX)/sbin/systole-tools
	@for t in $(TOOLS); do ln -sfn systole-tools $(DESTDIR)$(PREFIX)/sbin/$$t; done
	@for t in $(SHELL_TOOLS); do ln -sfn crm $(DESTDIR)$(PREFIX)/sbin/$$t; done
	@# DRBD's configuration is the same on both machines, and names its handlers in /usr/sbin.
	@mkdir -p $(DESTDIR)/usr/sbin; for t in $(filter drbd-%,$(TOOLS)); do test -L $(DESTDIR)/usr/sbin/$$t || ln -s $(PREFIX)/sbin/systole-tools $(DESTDIR)/usr/sbin/$$t; done
	install -d -m 755 $(DESTDIR)$(PREFIX)/lib/pacemaker
	@for d in $(DAEMONS); do ln -sfn ../../sbin/systole-tools $(DESTDIR)$(PREFIX)/lib/pacemaker/$$d; done
	install -d -m 755 $(DESTDIR)$(PREFIX)/lib/ocf/resource.d/systole
	@for a in $(AGENTS); do ln -sfn ../../../../sbin/crm $(DESTDIR)$(PREFIX)/lib/ocf/resource.d/systole/$$a; done
	install -D -m 644 conf/systemd/systoled.service $(DESTDIR)$(UNITS)/systoled.service
	sed -i 's,=/usr/sbin/systoled,=$(PREFIX:/=)/sbin/systoled,' $(DESTDIR)$(UNITS)/systoled.service
	install -D -m 644 conf/systemd/systole-sbd.service $(DESTDIR)$(UNITS)/systole-sbd.service
	install -D -m 644 conf/systemd/systole.sysusers $(DESTDIR)$(SYSTEM_LIB)/sysusers.d/systole.conf
	install -D -m 644 conf/systemd/systole.tmpfiles $(DESTDIR)$(SYSTEM_LIB)/tmpfiles.d/systole.conf
	install -D -m 644 conf/systemd/needrestart.conf $(DESTDIR)/etc/needrestart/conf.d/systole.conf
	install -D -m 644 conf/schema/systole.rng $(DESTDIR)$(PREFIX)/share/pacemaker/systole.rng
	@for v in 1 2 3 4 5 6 7 8 9 10; do ln -sfn systole.rng $(DESTDIR)$(PREFIX)/share/pacemaker/pacemaker-3.$$v.rng; done
	install -d -m 755 $(DESTDIR)$(PREFIX)/share/man/man8
	install -m 644 $(MANUALS) $(DESTDIR)$(PREFIX)/share/man/man8/
	install -D -m 644 conf/systole.conf.5 $(DESTDIR)$(PREFIX)/share/man/man5/systole.conf.5
	@cd $(DESTDIR)$(PREFIX)/share/man && sed -i '1s/"Systole [^"]*"/"Systole $(VERSION)"/' man5/systole.conf.5 $(addprefix man8/,$(notdir $(MANUALS)))
	install -D -m 644 conf/generated/crm.bash $(DESTDIR)$(PREFIX)/share/bash-completion/completions/crm
	install -D -m 644 conf/generated/crm.zsh $(DESTDIR)$(PREFIX)/share/zsh/vendor-completions/_crm
	install -D -m 644 conf/generated/crm.fish $(DESTDIR)$(PREFIX)/share/fish/vendor_completions.d/crm.fish
	install -d -m 755 $(DESTDIR)$(PREFIX)/share/doc/systole
	install -m 644 README.md CHANGELOG.md LICENSE conf/packaging/NOTICES.md conf/monitoring/alerts.yml conf/monitoring/dashboard.json $(DESTDIR)$(PREFIX)/share/doc/systole/
	install -d -m 755 $(DESTDIR)$(PREFIX)/share/doc/systole/conf
	cp -R docs $(DESTDIR)$(PREFIX)/share/doc/systole/
	cp -R conf/examples $(DESTDIR)$(PREFIX)/share/doc/systole/conf/
	rm $(DESTDIR)$(PREFIX)/share/doc/systole/conf/examples/*.go

package: packed ## a Debian package in build/ (VERSION=1.0.1~rc1 GOARCH=arm64)
	conf/packaging/deb.sh $(STAGING) $(VERSION) $(TARGET_ARCH) $(PACKAGE_DIR)

rpm: packed ## an RPM package in build/ (VERSION=1.0.1~rc1 GOARCH=arm64)
	conf/packaging/rpm.sh $(STAGING) $(VERSION) $(TARGET_ARCH) $(PACKAGE_DIR)

.PHONY: version release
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
	@mkdir -p bin
	$(BUILD) -o bin/systole-demo ./integration/namespaces/demo

##@ Proving it

check: ## formatting, vet, staticcheck, dead code, tidy modules
	@test -z "$$(gofmt -l $(SOURCES))" || { gofmt -l $(SOURCES); echo 'remedy: gofmt -w'; exit 1; }
	go vet ./...
	$(STATICCHECK) ./...
	@dead=$$($(DEADCODE) ./...); ! grep -vEf <(grep '^[^#]' .ci/unreached) <<<"$$dead" || { echo 'remedy: call it, delete it, or list it in .ci/unreached'; exit 1; }
	go mod tidy -diff

# With -trimpath the tests use the objects of the build. make check runs vet.
TEST = go test -trimpath -vet=off -timeout 30m
# Go's cache of test results does not see what the programs do that a test starts, so the suites go without it.
SUITE = SYSTOLE_BUILT=$(CURDIR)/bin $(TEST) -count=1
# Nor does it see the user, the kernel, installed programs or the recorded cases. This pattern skips no test, but is a part of the cache's key.
MACHINE = -skip "^machine-$$({ id; uname -r; ls -lR /usr/bin /usr/sbin /var/lib/dpkg/status $$SYSTOLE_CASES $$SYSTOLE_SPEC; } 2>&1 | cksum | tr ' ' -)"
# make verify repeats single tests in this way.
override TESTFLAGS += $(if $(SYSTOLE_ONLY_TESTS),-run '^($(SYSTOLE_ONLY_TESTS))$$')

test: build ## the quick tests and one failover in namespaces (PKG=./crm/node for all tests of one package)
ifdef PKG
	$(SUITE) $(TESTFLAGS) $(PKG)
else
	@status=0; \
	$(TEST) -short -p $$(($$(nproc) + 2)) $(MACHINE) $(TESTFLAGS) $$(integration/packages units) || status=1; \
	$(SUITE) -short $(TESTFLAGS) $$(integration/packages tree) || status=1; \
	$(SUITE) -run '^TestPair$$' $(TESTFLAGS) ./integration/namespaces/forming && exit $$status
endif

.PHONY: suites
suites: build ## what make test leaves out: whole clusters in virtual time and in namespaces, and agents with real servers
	@$(SUITE) -p 4 $(TESTFLAGS) $$(integration/packages clusters suites)

race: ## the product's tests under the race detector (PKG=./crm/node for one package; needs a C compiler)
	CGO_ENABLED=1 $(TEST) -count=1 -race $(TESTFLAGS) $(or $(PKG),./crm/... ./resources/... ./agents/...)

long: build ## the tests that take minutes (PKG=./agents/mysql for one package; SYSTOLE_MYSQL=directory of bin/mysqld)
	SYSTOLE_BUILT=$(CURDIR)/bin PKG='$(PKG)' integration/long $(TESTFLAGS)

foreign: build ## Debian's agents with real database servers, fence_scsi, Puppet and Ansible (RUN=Galera for one; root)
	SYSTOLE_FOREIGN=1 $(SUITE) -timeout 60m $(if $(RUN),-run $(RUN)) $(TESTFLAGS) ./integration/namespaces/foreign

UPGRADES = AllAtOnce|RollingUpgradeOfAPair|ChecksAcrossReleases$(if $(filter latest,$(RELEASES)),,|UpgradeMakesAPair|BesideOlderRelease)
upgrade released library: export SYSTOLE_RELEASES = $(RELEASES)

upgrade: build ## from the released commits, built out of Git's history, to this one under load, and back (RELEASES=latest for one)
	SYSTOLE_UPGRADE=1 $(SUITE) -v -p 1 -run '$(UPGRADES)' $(TESTFLAGS) ./integration/namespaces/forming ./integration/namespaces/standby

released: build ## every command with every option, on the released programs and on today's (RUN=CommandLines/cibadmin for one tool; RELEASES=latest)
	SYSTOLE_RELEASED=1 $(SUITE) -v $(if $(RUN),-run $(RUN)) $(TESTFLAGS) ./integration/namespaces/released

.PHONY: library
library: ## the Go library's signatures, beside those of the releases, and a program that fetches it (RELEASES=latest)
	SYSTOLE_RELEASED=1 $(TEST) -count=1 -v -run TestLibrary $(TESTFLAGS) ./integration/structure

.PHONY: verify verdicts
verify: ## what has no current verdict in one area of .ci/areas (AREA=pair; AGAIN=TestName repeats a failed test alone; root)
	@go run ./integration/verify $(if $(AGAIN),-again $(AGAIN) $(AREA),$(or $(AREA),''))

verify-all: ## all areas, with one table of verdicts at the end (root)
	@go run ./integration/verify

verdicts: ## the table of verdicts, without running anything (AREA=pair; ALL=1 lists each test)
	@go run ./integration/verify -show $(if $(ALL),-all) $(AREA)

# With this overlay for Go's runtime a seed repeats exactly. REPLAY=0 leaves it out.
OVERLAY  = $(if $(filter 0,$(REPLAY)),,$$(go run ./integration/sim/replay build/replay))
SIMULATE = SYSTOLE_SIM_SEED=$(SEED) SYSTOLE_SIM_TRACES=$(CURDIR)/build/sim go test $(OVERLAY) -vet=off -count=1 -timeout 0 -v

sim: ## whole clusters in virtual time under seeded faults (SEED= COUNT= NODES=; REPLAY=0 for Go's own runtime; RUN=TestPair for stories)
	SYSTOLE_SIM_COUNT=$(COUNT) SYSTOLE_SIM_NODES=$(NODES) $(SIMULATE) -run '$(or $(RUN),TestSim$$)' $(TESTFLAGS) ./integration/sim

sim-forecast: ## compare the failover forecast with a power cut, in random configurations (SEED= COUNT=)
	SYSTOLE_SIM_COUNT=$(COUNT) $(SIMULATE) -run 'TestForecast$$' $(TESTFLAGS) ./integration/sim

.PHONY: sim-replay explore
sim-replay: ## play three seeds and a failing one twice, and compare their traces (SEED=)
	$(SIMULATE) -run 'Repeat$$' $(TESTFLAGS) ./integration/sim

sim-mutants: ## break the product on purpose; each break must turn the simulation or a test of the pair red
	status=0; $(SIMULATE) -tags mutants -run 'TestMutants$$' $(TESTFLAGS) ./integration/sim || status=1; \
	go test -tags mutants -count=1 -timeout 2h -run 'TestMutants$$' -v $(TESTFLAGS) ./crm/control/pair && exit $$status

explore: ## look for new failures with fresh seeds and all fuzz targets (MINUTES=60)
	integration/explore $(or $(MINUTES),60)

chaos: build demo-tool ## real daemons in namespaces under seeded faults (SEED= TIME=60s)
	@bin/systole-demo chaos $(if $(SEED),--seed $(SEED)) --time $(TIME)

# Compressing the package would take over a minute, and each machine would have to unpack it.
lab: export DPKG_DEB_COMPRESSOR_TYPE = none
lab: PACKAGE_DIR = build/uncompressed
lab: $(if $(WITH_SYSTEMD),package,build) ## real kernels: power cuts, frozen nodes, fencing, in User-Mode Linux (RUN=name for one suite; root)
	$(BUILD) -o bin/lab-guest ./integration/lab/guest
	$(if $(filter systemd,$(RUN)),routing=$$($(ROUTING_ROOT)); patroni=$$($(PATRONI_ROOT)); office=$$($(OFFICE_ROOT));) \
	$(if $(WITH_SYSTEMD),root=$$($(DEBIAN_ROOT)); services=$$($(SERVICE_ROOT));) \
	$(if $(filter systemd,$(RUN)),go test -c -o bin/ ./agents/process; clients=$$($(CLIENTS_ROOT));) \
	$(if $(filter systemd-bookworm,$(RUN)-$(DEBIAN)),upgrade=$$($(UPGRADE_ROOT));) \
	$(if $(filter pair,$(RUN)),SYSTOLE_WORDPRESS=$$(integration/wordpress-archive)) \
	SYSTOLE_UPGRADE_ROOT=$$upgrade SYSTOLE_CLIENTS_ROOT=$$clients SYSTOLE_SERVICE_ROOT=$$services SYSTOLE_ROOT=$$root SYSTOLE_PACKAGE=$(CURDIR)/$(PACKAGE_DIR)/systole_$(VERSION)_$$(dpkg --print-architecture).deb \
	SYSTOLE_OFFICE_ROOT=$$office SYSTOLE_ROUTING_ROOT=$$routing SYSTOLE_PATRONI_ROOT=$$patroni SYSTOLE_LAB=1 SYSTOLE_LAB_BIN=$(CURDIR)/bin SYSTOLE_LAB_DIR=$(CURDIR)/build/lab \
		go test -count=1 -timeout $(LABTIME) -p 1 -v $(TESTFLAGS) $(if $(RUN),./integration/lab/$(RUN),./integration/lab/...)

systemd: ## the package on machines with systemd: reboots, upgrades, lack of memory (DEBIAN=trixie; root)
	$(MAKE) --no-print-directory lab RUN=systemd

.PHONY: platforms
platforms: package ## Debian's kernels in QEMU: AppArmor, a blacklisted watchdog, arm64 (SYSTOLE_MYSQL=directory of bin/mysqld; root)
	$(MAKE) --no-print-directory build GOARCH=arm64
	integration/platforms/run arm64 build/arm64/bin
	integration/platforms/run amd64 build/systole_$(VERSION)_amd64.deb

lab-full: ## every suite of the lab with every variant of the site, and all tables at the end (RUN=three for one suite; 45 minutes; root)
	@mkdir -p build; status=0; \
	SYSTOLE_LAB_FULL=1 $(MAKE) --no-print-directory lab LABTIME=60m 2>&1 | tee build/lab-full.log || status=$$?; \
	grep -E '^(\||.*, detect-within )' build/lab-full.log || true; exit $$status

prop: ## property tests with CHECKS random inputs each, others in each run (SEED=1 draws the same)
	go test -count=1 -run Prop -timeout 60m $$(grep -rl --include='*_test.go' pgregory.net/rapid $(SOURCES) | xargs -n1 dirname | sort -u | sed 's,^,./,') -rapid.checks=$(CHECKS) -rapid.seed=$(or $(SEED),0)

prop-scheduler: ## plan for CHECKS random clusters with every feature mixed (SEED=0 draws others each time)
	go test -count=1 -run Prop -timeout 2h $(TESTFLAGS) ./crm/scheduler/... ./crm/control/recheck ./crm/status -rapid.checks=$(CHECKS) -rapid.seed=$(or $(SEED),1)

fuzz: ## fuzz one target: make fuzz PKG=./crm/cib TARGET=FuzzParse FUZZTIME=30s
	go test -run '^$$' -fuzz '^$(TARGET)$$' -fuzztime $(FUZZTIME) $(PKG)

parity: build ## score the scheduler against the reference's cases in CASES
	@test -d $(CASES) || { echo "parity: no cases in $(CASES); the project's own golden cases still run: go test ./crm/scheduler"; exit 0; }; \
	test ! -d $(CASES) || go run ./integration/scheduler/parity -cases $(CASES) -cmd bin/crm_simulate -floor integration/scheduler/parity/floor

differential: build ## plans after random events, beside Debian 13's crm_simulate (SEED= COUNT= CASES=; REFERENCE=program, or root to install one)
	reference=$(or $(REFERENCE),$$(integration/debian-root trixie pacemaker-cli-utils)); \
	go run ./integration/scheduler/differential -reference $$reference $(if $(wildcard $(CASES)),-cases $(CASES)) -random $(COUNT) \
		-seed $(or $(SEED),1) -floor 99 -keep build/differential

gen: build ## reference, manual pages and completion scripts, from the tables and commands in the code
	go generate ./conf
	go run ./integration/namespaces/manual

.PHONY: diagrams
diagrams: ## the manual's pictures, from docs/diagrams/*.dot (needs graphviz)
	for source in docs/diagrams/*.dot; do dot -Tsvg -o $${source%.dot}.svg $$source || exit; done

golden: ## rewrite golden files, then show what changed
	go test $$(grep -rl --include=*_test.go cockroachdb/datadriven crm | xargs -n1 dirname | sort -u | sed s,^,./,) -rewrite; git diff --stat

cover: ## coverage by package
	go test -cover ./...

vuln: ## known vulnerabilities in what we link
	go run golang.org/x/vuln/cmd/govulncheck@v1.9.0 ./...

##@ Measuring it

.PHONY: bench-all measurements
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
	go test -run '^$$' -bench . -benchtime 2s ./crm/consensus/store ./crm/command ./crm/cib ./crm/scheduler
	@bin/systole-demo load
	@bin/systole-demo load --native

bench-growth: build demo-tool ## clusters of several sizes with more and more resources; no lease may be lost (NODES=3,24 RESOURCES=50,500 D=2s)
	@bin/systole-demo growth $(if $(NODES),--nodes $(NODES)) $(if $(RESOURCES),--resources $(RESOURCES)) $(if $(D),--detect-within $(D))

bench-checks: ## lag and processor time of checking 1000 real servers each second on one core (TIME=60s)
	go test -run '^$$' -bench Second -benchtime $(patsubst %s,%,$(TIME))x ./agents/check/runner

bench-scheduler: build ## processor time and memory of scheduling, beside Debian's crm_simulate (ROWS=all REPS=3)
	@install -D -m 755 bin/systole-tools build/bench/crm_simulate # as users have it: what a linker has just written starts more slowly
	go run ./integration/scheduler/bench -ours build/bench/crm_simulate $(if $(ROWS),-rows $(ROWS)) -reps $(or $(REPS),3)

bench-failover: build demo-tool ## client outages by cause, with their phases (TRIALS=20 D=350ms; PEERS=1 beside keepalived and Pacemaker, PEERS=pairs or PEERS=fencing only those rows)
	@bin/systole-demo failover --trials $(or $(TRIALS),20) $(if $(D),--detect-within $(D)) $(if $(filter pairs fencing,$(PEERS)),--$(PEERS),$(if $(PEERS),--peers))

.PHONY: bench-year
bench-year: export DPKG_DEB_COMPRESSOR_TYPE = none
bench-year: PACKAGE_DIR = build/uncompressed
bench-year: package ## a year's kinds of event on pairs with systemd, beside keepalived and Pacemaker (EVENTS='pauses|typo' PAIRS=systole; root)
	root=$$($(YEAR_ROOT)); sites=$$($(DEBIAN_ROOT)); \
	SYSTOLE_ROOT=$$root SYSTOLE_SITE_ROOT=$$sites SYSTOLE_PACKAGE=$(CURDIR)/$(PACKAGE_DIR)/systole_$(VERSION)_$$(dpkg --print-architecture).deb \
	SYSTOLE_LAB_DIR=$(CURDIR)/build/lab SYSTOLE_YEAR=1 SYSTOLE_BENCH_EVENTS='$(EVENTS)' SYSTOLE_BENCH_PAIRS='$(PAIRS)' \
		go test -C integration/lab/systemd -count=1 -timeout 90m -run '^TestYear$$' $(TESTFLAGS) | tee build/bench-year.log
	$(if $(EVENTS)$(PAIRS),,SYSTOLE_YEAR=1 $(MAKE) lab RUN=pair TESTFLAGS='-run TestYearOfDirectors' | tee -a build/bench-year.log)

# Two large hosts have more processes than a kernel allows by default, so the limit is raised until the run ends.
HOST_PIDS = 131072
HOST_DEB  = $(filter %.deb,$(FROM))
.PHONY: bench-host
bench-host: export DPKG_DEB_COMPRESSOR_TYPE = none
bench-host: $(if $(FROM),,build) ## outages and idle cost on an empty host and on a large one, beside keepalived (ROWS='move|idle' PAIRS=vip SCALE=100 TRIALS=3; FROM=another .deb or bin directory; root)
	@mkdir -p build
ifeq ($(HOST_DEB),)
	rm -rf build/bench-host
	$(MAKE) --silent tree PREFIX=/usr DESTDIR=$(CURDIR)/build/bench-host/root PROGRAMS=$(or $(FROM),bin)
	conf/packaging/deb.sh build/bench-host/root $(VERSION) $(TARGET_ARCH) build/bench-host
endif
	root=$$($(YEAR_ROOT)); sites=$$($(DEBIAN_ROOT)); deb=$$(realpath -e $(or $(HOST_DEB),build/bench-host/*.deb)); \
	limit=/proc/sys/kernel/pid_max; pids=$$(cat $$limit); \
	if ((pids < $(HOST_PIDS) && $(or $(SCALE),100) > 25)); then trap "echo $$pids >$$limit" EXIT; echo $(HOST_PIDS) >$$limit; fi; \
	SYSTOLE_ROOT=$$root SYSTOLE_SITE_ROOT=$$sites SYSTOLE_PACKAGE=$$deb SYSTOLE_LAB_DIR=$(CURDIR)/build/lab SYSTOLE_HOST=1 \
	SYSTOLE_BENCH_ROWS='$(ROWS)' SYSTOLE_BENCH_PAIRS='$(PAIRS)' SYSTOLE_BENCH_SCALE=$(or $(SCALE),100) SYSTOLE_BENCH_TRIALS=$(or $(TRIALS),3) \
		go test -C integration/lab/systemd -count=1 -timeout 60m -run '^TestHost$$' $(TESTFLAGS) | tee build/bench-host.log

bench-quiet: build demo-tool ## false alarms while the machine is idle, and while it is busy (IDLE=10m BUSY=2m D=350ms)
	@bin/systole-demo quiet --time $(or $(IDLE),10m) $(if $(D),--detect-within $(D))
	@bin/systole-demo quiet --time $(or $(BUSY),2m) $(if $(D),--detect-within $(D)) --burn $$(nproc)

##@ Keeping house

ci-bare: ## run .ci/run in a fresh Debian 12 root plus Go (root; needs debootstrap)
	.ci/bare

clean: ## remove what was built
	rm -rf bin build

.PHONY: long foreign upgrade released verify-all systemd help build install package rpm packed demo demo-down demo-tool check test race sim sim-forecast sim-mutants chaos lab lab-full prop prop-scheduler fuzz parity differential golden cover vuln bench bench-growth bench-checks bench-failover bench-quiet ci-bare clean
