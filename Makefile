# `make run` and `make test` work on a fresh machine. `make help` prints the comments that begin with ##.
# macOS has GNU Make 3.81, so test/docs/makefile.test.ts allows only forms that it reads.
SETUP := command -v node > /dev/null || { echo "Install Node.js 26.10 or newer, with npm." >&2; exit 1; }; node bin/setup.mjs
# With OFFLINE=1, npm uses only its cache, and the tests that would download something are listed as not run.
ifeq ($(OFFLINE),1)
export npm_config_offline := true
export npm_config_update_notifier := false
endif
# If STORE_URL is an argument, make must not expand a $ in its password.
override STORE_URL := $(value STORE_URL)
export STORE_URL

.PHONY: run test check lint format package test-ci test-release test-long coverage conformance sim soak bug-seeds chaos bench uptime duel setup clean help
## Start three regions on this machine. Options: ENGINE=postgres, CACHE=redis, FLAGS="--base-port 8101"
run:
	@$(SETUP) --demo
	@exec npm run --silent demo -- $(if $(ENGINE),--engine $(ENGINE)) $(if $(CACHE),--cache $(CACHE)) $(FLAGS)
## Run the quick tests, which need no network or root. ONLY=text selects files by path
test: setup
	@exec npm run --silent test -- $(ONLY)
## Run the linters and the quick tests
check: setup
	@npm run --silent check
## Run the linters and the type checker
lint: setup
	@npm run --silent lint
## Format all code
format: setup
	@npm run --silent format
## Build the packages that users install, as tarballs in dist/
package: setup
	@npm run --silent package
## Run the slower tests: crashes, PostgreSQL, Redis, the browser, upgrades. Option: ONLY
test-ci: setup
	@exec npm run --silent test:ci -- $(ONLY)
## Run all remaining tests, and fresh seeds. Option: PART
test-release: setup
	@exec npm run --silent test:release -- $(PART)
## Run the long tests of all tiers. Option: ONLY
test-long: setup
	@exec npm run --silent test:long -- $(ONLY)
## Measure the coverage of the quick tests. Option: ONLY
coverage: setup
	@exec npm run --silent coverage -- $(ONLY)
## Run the conformance suite against your database, whose URL is in STORE_URL
conformance: setup
	@exec npm run --silent conformance
## Simulate clusters. Options: KIND, SEED, SEEDS, FROM, BUG
sim: setup
	@npm run --silent sim -- $(if $(KIND),--kind $(KIND)) $(if $(SEED),--seed $(SEED)) $(if $(SEEDS),--seeds $(SEEDS)) $(if $(FROM),--from $(FROM)) $(if $(BUG),--bug $(BUG))
## Simulate 300 fresh seeds. Options: SEEDS, MINUTES, JOBS, KIND
soak: setup
	@exec npm run --silent soak -- $(if $(SEEDS),--seeds $(SEEDS)) $(if $(MINUTES),--minutes $(MINUTES)) $(if $(JOBS),--jobs $(JOBS)) $(if $(KIND),--kind $(KIND))
## Record the seed that finds each planted bug. Options: BUG, MISSING, JOBS
bug-seeds: setup
	@exec npm run --silent bug-seeds -- $(if $(BUG),--bug $(BUG)) $(if $(MISSING),--missing) $(if $(JOBS),--jobs $(JOBS))
## Check real processes under faults. Options: SHAPE, MIX, REGIONS, SECONDS_EACH, SEED
chaos: setup
	@npm run --silent chaos -- $(if $(SHAPE),--shape $(SHAPE)) $(if $(MIX),--mix $(MIX)) $(if $(REGIONS),--regions $(REGIONS)) $(if $(SECONDS_EACH),--seconds $(SECONDS_EACH)) $(if $(SEED),--seed $(SEED))
## Measure latency and throughput. Options: ONLY (one part), ROUNDS
bench: setup
	@npm run --silent bench -- $(if $(ONLY),--only $(ONLY)) $(if $(ROUNDS),--rounds $(ROUNDS))
## Measure what an application notices of restarts, crashes and layout changes. Options: FRONT, REPLICAS, ONLY
uptime: setup
	@exec npm run --silent uptime -- $(if $(FRONT),--front $(FRONT)) $(if $(REPLICAS),--replicas $(REPLICAS)) $(if $(ONLY),--only $(ONLY))
## Compare CPU time with the last release. Options: OLD (a built checkout), ONLY, ROUNDS
duel: setup
	@exec npm run --silent duel -- $(if $(OLD),--old $(OLD)) $(if $(ONLY),--only $(ONLY)) $(if $(ROUNDS),--rounds $(ROUNDS)) $(if $(LENGTH),--length $(LENGTH))
## Install the packages and build. The targets above do this when needed
setup:
	@$(SETUP)
## Delete the installed packages, the build and the data of the demo
clean:
	rm -rf node_modules packages/*/node_modules packages/*/dist dist .meridian
## Show this list
help:
	@awk -F: '/^## /{ text = substr($$0, 4) } /^[a-z-]+:/{ printf "make %-13s %s\n", $$1, text }' Makefile
