# `make run` and `make test` work on a fresh machine. Each target runs an npm script.
# macOS has GNU Make 3.81, so test/docs/makefile.test.ts allows only forms that it reads.
MANIFESTS := package.json package-lock.json $(wildcard packages/*/package.json)
export PATH := $(CURDIR)/node_modules/.bin:$(PATH)
# With OFFLINE=1, npm uses only its cache, and the tests that would download something are listed as not run.
ifeq ($(OFFLINE),1)
export npm_config_offline := true
export npm_config_update_notifier := false
endif

# `make chaos` checks real processes while they have faults (test/chaos). SHAPE, MIX, REGIONS,
# SECONDS_EACH and SEED are options.
.PHONY: run check test test-ci test-release test-long coverage conformance lint package bench duel sim bug-seeds soak chaos format clean
# The demo. FLAGS has its flags, as in FLAGS="--base-port 8101".
run: .stamp-install
	@exec npm run --silent demo -- $(if $(ENGINE),--engine $(ENGINE)) $(FLAGS)
# Lint and the quick tests.
check: .stamp-install
	@npm run --silent check
# The quick tests, for each commit. They need no network, root or system package.
# ONLY=text runs just the files with that text in their path, also for test-ci, test-long and coverage.
test: .stamp-install
	@exec npm run --silent test -- $(ONLY)
# What CI runs besides: slower tests, crashes, PostgreSQL, Redis, the browser, the stores of all releases, the upgrade and the package.
test-ci: .stamp-install
	@exec npm run --silent test:ci -- $(ONLY)
# All other tests, and fresh seeds. PART chooses some of its parts.
test-release: .stamp-install
	@exec npm run --silent test:release -- $(PART)
# All files of long runs, whether CI or the release has them.
test-long: .stamp-install
	@exec npm run --silent test:long -- $(ONLY)
# What the quick tests reach.
coverage: .stamp-install
	@exec npm run --silent coverage -- $(ONLY)
# The conformance suite against your own database, whose URL is in the environment variable STORE_URL.
# If it is an argument instead, make must not expand a $ in its password.
override STORE_URL := $(value STORE_URL)
export STORE_URL
conformance: .stamp-install
	@exec npm run --silent conformance
lint: .stamp-install
	@npm run --silent lint
# Builds the packages that users install, as tarballs in dist/.
package: .stamp-install
	@npm run --silent package
bench: .stamp-install
	@npm run --silent bench
# The processor time of requests, beside the last release or the built checkout OLD. ONLY and ROUNDS are options.
duel: .stamp-install
	@exec npm run --silent duel -- $(if $(OLD),--old $(OLD)) $(if $(ONLY),--only $(ONLY)) $(if $(ROUNDS),--rounds $(ROUNDS)) $(if $(LENGTH),--length $(LENGTH))
# Simulated clusters. KIND, SEED, SEEDS, FROM and BUG are options.
sim: .stamp-install
	@npm run --silent sim -- $(if $(KIND),--kind $(KIND)) $(if $(SEED),--seed $(SEED)) $(if $(SEEDS),--seeds $(SEEDS)) $(if $(FROM),--from $(FROM)) $(if $(BUG),--bug $(BUG))
# Records the seed that finds each planted bug. The tests run these seeds. BUG, MISSING and JOBS are options.
bug-seeds: .stamp-install
	@exec npm run --silent bug-seeds -- $(if $(BUG),--bug $(BUG)) $(if $(MISSING),--missing) $(if $(JOBS),--jobs $(JOBS))
# 300 fresh seeds of all simulations. SEEDS, MINUTES, JOBS and KIND are options.
soak: .stamp-install
	@exec npm run --silent soak -- $(if $(SEEDS),--seeds $(SEEDS)) $(if $(MINUTES),--minutes $(MINUTES)) $(if $(JOBS),--jobs $(JOBS)) $(if $(KIND),--kind $(KIND))
chaos: .stamp-install
	@npm run --silent chaos -- $(if $(SHAPE),--shape $(SHAPE)) $(if $(MIX),--mix $(MIX)) $(if $(REGIONS),--regions $(REGIONS)) $(if $(SECONDS_EACH),--seconds $(SECONDS_EACH)) $(if $(SEED),--seed $(SEED))
format: .stamp-install
	@npm run --silent format

.stamp-install: $(MANIFESTS)
	@sh bin/install
	@npm run --silent warm
	@touch $@

clean:
	rm -rf node_modules packages/*/node_modules packages/*/dist dist .stamp-install .meridian
