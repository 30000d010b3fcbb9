# The benchmarks. The Makefile includes this file, and "make bench" lists its targets.

bench-load: build demo-tool ## store and scheduler; then tools, 100 resources, idle daemons and a cold start on three nodes
	go test -run '^$$' -bench . -benchtime 2s ./crm/consensus/store ./crm/consensus/command ./crm/config/cib ./crm/planning/scheduler
	@bin/systole-demo load
	@bin/systole-demo load --native

bench-growth: build demo-tool ## clusters of several sizes with more and more resources; no lease may be lost (NODES=3,24 RESOURCES=50,500 D=2s)
	@bin/systole-demo growth $(if $(NODES),--nodes $(NODES)) $(if $(RESOURCES),--resources $(RESOURCES)) $(if $(D),--detect-within $(D))

bench-scheduler: build ## processor time and memory of scheduling, beside Debian's crm_simulate (ROWS=all REPS=3)
	@install -D -m 755 bin/systole-tools build/bench/crm_simulate # as users have it: what a linker has just written starts more slowly
	go run ./integration/scheduler/bench -ours build/bench/crm_simulate $(if $(ROWS),-rows $(ROWS)) -reps $(or $(REPS),3)

bench-failover: build demo-tool ## client outages by cause, with their phases (TRIALS=20 D=350ms; PEERS=1 beside keepalived and Pacemaker, PEERS=pairs or PEERS=fencing only those rows)
	@bin/systole-demo failover --trials $(or $(TRIALS),20) $(if $(D),--detect-within $(D)) $(if $(filter pairs fencing,$(PEERS)),--$(PEERS),$(if $(PEERS),--peers))

bench-year: package ## a year's kinds of event on pairs with systemd, beside keepalived and Pacemaker (EVENTS='pauses|typo' PAIRS=systole; root)
	root=$(call root,$(DEBIAN),year.packages); sites=$(call root,$(DEBIAN),packages); \
	SYSTOLE_ROOT=$$root SYSTOLE_SITE_ROOT=$$sites SYSTOLE_PACKAGE=$(DEB) \
	SYSTOLE_LAB_DIR=$(CURDIR)/build/lab SYSTOLE_BENCH=1 SYSTOLE_BENCH_EVENTS='$(EVENTS)' SYSTOLE_BENCH_PAIRS='$(PAIRS)' \
		go test -C integration/lab/systemd -count=1 -timeout 90m -run '^TestYear$$' $(TESTFLAGS) | tee build/bench-year.log
	$(if $(EVENTS)$(PAIRS),,SYSTOLE_BENCH=1 $(MAKE) lab RUN=pair TESTFLAGS='-run TestYearOfDirectors' | tee -a build/bench-year.log)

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
	SYSTOLE_ROOT=$$root SYSTOLE_SITE_ROOT=$$sites SYSTOLE_PACKAGE=$$deb SYSTOLE_LAB_DIR=$(CURDIR)/build/lab SYSTOLE_BENCH=1 \
	SYSTOLE_BENCH_ROWS='$(ROWS)' SYSTOLE_BENCH_PAIRS='$(PAIRS)' SYSTOLE_BENCH_SCALE=$(or $(SCALE),100) SYSTOLE_BENCH_TRIALS=$(or $(TRIALS),3) \
		go test -C integration/lab/systemd -count=1 -timeout 60m -run '^TestHost$$' $(TESTFLAGS) | tee build/bench-host.log

bench-idle: build ## processor time of an idle pair with a vip site, beside the latest release (FROM=another bin directory; root)
	SYSTOLE_COMPARE_WITH=$(or $(abspath $(FROM)),release) $(call suite,./integration/namespaces/oracle,-v -run TestIdleCost)

bench-downtime: build ## interruptions when 2 GB in 100,000 files enter and leave a service, beside the latest release (FROM=another bin directory; root)
	SYSTOLE_COMPARE_WITH=$(or $(abspath $(FROM)),release) $(call suite,./integration/namespaces/oracle,-v -run TestDowntimeOfALargeService)
