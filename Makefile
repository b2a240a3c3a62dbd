# harrow's build. `make help` lists the targets.
#
# One set of rules builds every variant; a variant is a few settings and a folder of its own:
#     make                                                      build/harrow, gcc -O2
#     make BUILD=build/clang CC=clang-22 OPT=-O0                build/clang/harrow
#     make BUILD=build/asan SANITIZE=address,undefined          build/asan/harrow
# A folder is rebuilt when its settings change. compiler.mk has the flags of the compiler and the linker.

ifeq ($(origin CC),default)
CC := $(or $(shell base/compiler.sh),gcc)
endif
OPT := -O2
# Optimizing the test cases takes longer than running them.
TEST_OPT := -O0
SANITIZE :=
BUILD := build
# .ci/run sets this to -Werror. Elsewhere, a warning of a newer compiler must not stop the build.
WERROR ?=
CFLAGS :=
LDFLAGS :=
PREFIX := /usr/local
LIBDIR := lib
DESTDIR :=
JOBS := $(shell nproc 2>/dev/null || echo 2)
FUZZ_SECONDS := 300
TIER := check
BENCH :=
REFERENCE :=
SYSTEMS :=
V :=

# Lua's package has another name on each distribution; `lua` may also be an old version.
LUA := $(shell for name in lua5.4 lua-5.4 lua5.5 lua-5.5 lua; do \
	pkg-config --atleast-version=5.4 $$name 2>/dev/null && echo $$name && exit; done; echo lua5.4)
PACKAGES := $(LUA) sqlite3 jansson libxxhash libuv libpcap fuse3 libmnl libseccomp libcurl openssl hiredis zlib \
	libsodium libdw libelf capstone libarchive libxml-2.0 yaml-0.1
# The oldest versions that have what harrow calls: those of Ubuntu 22.04, or older.
PACKAGES_LEAST := $(LUA) >= 5.4, fuse3 >= 3.10, libcurl >= 7.80, openssl >= 3.0, $(PACKAGES)
# As system headers: the warnings of other projects' headers are not harrow's. Capstone's folder has names such as
# platform.h, so it stays out of the search path.
PACKAGES_CFLAGS := $(patsubst -I%,-isystem %,$(filter-out %/capstone, \
	$(shell pkg-config --cflags $(PACKAGES) 2>/dev/null)))
# HTTPS needs the libcurl that uses OpenSSL. Debian's other builds have the same headers, but take over -lcurl.
PACKAGES_LIBS := $(patsubst -lcurl,-l:libcurl.so.4,$(shell pkg-config --libs $(PACKAGES) 2>/dev/null))
# Where the distribution has no llhttp, harrow uses its predecessor, which pkg-config does not know.
LLHTTP := $(shell pkg-config --libs libllhttp 2>/dev/null)
PACKAGES_CFLAGS += $(if $(LLHTTP),-DHAVE_LLHTTP $(shell pkg-config --cflags libllhttp))
PACKAGES_LIBS += $(or $(LLHTTP),-lhttp_parser)
has_http_parser = $(if $(LLHTTP),true,$(CC) $(CPPFLAGS) $(CFLAGS) -E -include http_parser.h -x c /dev/null >/dev/null)

# The library of checkers reads files, but not the run database or samples, and does not link jansson.
sources := $(sort $(shell find base history checkers nemesis targets reports harness -name '*.c'))
check_library_sources := $(filter-out history/rundb/% history/figures/% history/member_samples.c history/logs.c \
	base/file.c base/memory_left.c base/embedded% base/program% base/json.c base/lua/% base/rust_symbols.c \
	base/cluster/node_state.c base/cluster/host_names.c base/cluster/routes.c base/cluster/shape.c,\
	$(filter base/% history/% checkers/%,$(sources)))
# The libraries for client programs, without what their tools leave behind, and the projects that use them.
client_libraries := $(wildcard $(addprefix targets/clients/,python/pyproject.toml python/harrow_client/*.py \
	python/harrow_client/py.typed go/go.mod go/*.go java/pom.xml java/src/main/java/harrow/*.java \
	typescript/package.json typescript/*.js typescript/*.d.ts))
client_projects := $(shell find targets/clients/projects -type f -regex '.*\.\(lua\|py\|go\|mod\|java\|ts\|json\)')
# Text files that become part of the program.
embedded_files := $(sort $(shell find harness reports -name '*.lua' -o -name '*.sh' -o -name '*.css' -o -name '*.js') \
	$(shell find base nemesis scenarios targets/shipped targets/runtime targets/translation targets/compose \
		targets/kubernetes -name '*.lua') $(client_libraries) $(client_projects))
tests_named = $(sort $(shell find tests -name '$(1)' ! -path 'tests/toy/*' ! -path '*/servers/*' 2>/dev/null))
test_sources := $(call tests_named,test_*.c)
fuzz_sources := $(call tests_named,fuzz_*.c)
test_support_sources := $(filter-out $(test_sources) $(fuzz_sources) tests/coverage_%.c,$(call tests_named,*.c))

object_of = $(patsubst %.c,$(BUILD)/obj/%.o,$(1))
embedded := $(BUILD)/gen/embedded.c
descriptions := $(BUILD)/gen/api.txt
main_object := $(call object_of,harness/cli/main.c)

.DEFAULT_GOAL := all
include compiler.mk

objects := $(call object_of,$(filter-out $(hot_sources),$(sources))) $(hot_object) \
	$(BUILD)/obj/gen/embedded.o $(BUILD)/obj/gen/build.o
program := $(BUILD)/harrow
version := $(shell sed -n 's/^\#define HARROW_VERSION "\(.*\)"/\1/p' base/version.h)
origin_of_sources := $(shell base/build.sh)
check_library := $(BUILD)/libharrow-check.a
check_version := $(shell sed -En 's/.*VERSION_(MAJOR|MINOR|PATCH) ([0-9]+)$$/\2/p' checkers/harrow-check.h | paste -sd.)
check_soname := libharrow-check.so.0
check_shared := $(BUILD)/libharrow-check.so.$(check_version)
check_exports := checkers/harrow-check.map
dissector := $(BUILD)/wireshark.lua
man_page := $(BUILD)/harrow.1
definitions := $(BUILD)/lua/harrow.lua
reference := $(BUILD)/html
test_library := $(BUILD)/tests/libharrow-test.a
unit_tests := $(test_sources:%.c=$(BUILD)/%)
fuzzers := $(fuzz_sources:%.c=$(BUILD)/%)

Q := $(if $(V),,@)
say = @printf '  %-5s %s\n' $(1) $@

.DELETE_ON_ERROR:
.SECONDARY:
.PHONY: all program libraries deps demo check check-changed check-all test bench install uninstall format \
	lint fuzz fuzz-smoke valgrind dist deb clean help check-systems objects unit-tests fuzzers variants bench-compare \
	check-nightly coverage transcripts FORCE

all: $(program) $(check_library) $(check_shared) $(dissector) $(man_page) ## build program and libraries (the default)
all: $(definitions) $(reference)/index.html

program: $(program)

# Compiles all C files but the fuzzers, which need clang's runtime. Links nothing.
objects: $(objects) $(call object_of,$(test_sources) $(test_support_sources))

unit-tests: $(unit_tests)

fuzzers: $(fuzzers)

variants: $(VARIANTS:%=variant-%) ## build harrow in every way that the determinism test compares

variant-%: FORCE
	+@$(MAKE) --no-print-directory BUILD=build/$* $(VARIANT_$*) $(GOALS)

$(program): $(objects) $(coverage_objects) $(BUILD)/files
	$(call say,LD)
	$(Q)$(link) -o $@ $(objects) $(coverage_objects) $(libs)

archive = $(Q)mkdir -p $(@D) && rm -f $@ && $(AR) rcsD $@ $(filter %.o,$^)

$(BUILD)/obj/hot.o: $(hot_parts) $(BUILD)/hot-files
	$(call say,LTO)
	$(Q)$(compile) -r -nostdlib -flinker-output=nolto-rel -o $@ $(hot_parts)

# One object that exports only the names in harrow-check.h, so that no other name clashes with a user's.
$(BUILD)/obj/libharrow-check.o: $(call object_of,$(check_library_sources)) $(BUILD)/files
	$(call say,LD)
	$(Q)$(CC) -r -nostdlib -o $@ $(filter %.o,$^) && \
		$(OBJCOPY) --localize-hidden --wildcard --keep-global-symbol='harrow_*' $@

$(check_library): $(BUILD)/obj/libharrow-check.o
	$(call say,AR)
	$(archive)

$(check_shared): $(call object_of,$(check_library_sources)) $(check_exports) $(BUILD)/files
	$(call say,LD)
	$(Q)$(link) -shared -Wl,-soname,$(check_soname) -Wl,--version-script,$(check_exports) -o $@ $(filter %.o,$^) -lz

$(test_library): $(filter-out $(main_object),$(objects)) $(call object_of,$(test_support_sources)) $(BUILD)/files
	$(call say,AR)
	$(archive)

$(BUILD)/tests/targets/node/test_dissector: | $(dissector)
$(unit_tests): $(BUILD)/%: $(BUILD)/obj/%.o $(coverage_objects) $(test_library)
	$(call say,LD)
	$(Q)mkdir -p $(@D) && $(link_test) -o $@ $^ $(libs) -lcmocka

# harrow with the defects of tests/trust/matrix in its bundled store.
$(BUILD)/tests/defective-harrow: $(call object_of,tests/trust/matrix/servers/bundled.c) $(objects) $(coverage_objects)
	$(call say,LD)
	$(Q)mkdir -p $(@D) && $(link_test) -Wl,--wrap=sim_new,--wrap=sim_reset -o $@ $^ $(libs)

$(fuzzers): $(BUILD)/%: $(BUILD)/obj/%.o $(test_library)
	$(call say,LD)
	$(Q)mkdir -p $(@D) && $(link_fuzzer) -o $@ $^ $(libs)

define compile_one
$(call say,CC)
$(Q)mkdir -p $(@D) && $(compile) -MMD -MP -c -o $@ $<
endef

$(BUILD)/obj/%.o: %.c $(BUILD)/flags
	$(compile_one)

$(BUILD)/obj/hot/%.o: %.c $(BUILD)/flags
	$(compile_one)

$(BUILD)/obj/gen/%.o: $(BUILD)/gen/%.c $(BUILD)/flags
	$(compile_one)

$(dissector): targets/node/dissector.lua $(wildcard targets/protocols/*/wireshark.lua) base/cluster/operations.def \
		targets/kv/primitives.def $(wildcard targets/protocols/*/messages.def)
	$(call say,GEN)
	$(Q)mkdir -p $(@D) && printf '%s\n' 'local operations = {' '#include "base/cluster/operations.def"' \
		'#include "targets/kv/primitives.def"' '}' | \
		$(CC) -E -P -x c -I. -DCODE_NONE=255 -Dnullptr=nil \
		'-DOPERATION(constant,recorded,name,alias,command,code,argument,effect)=[code]={command,#argument},' \
		'-DPRIMITIVE(constant,name,code,argument)=[code]={(#constant):lower(),#argument},' - | \
		cat - $(filter %.lua,$^) >$@
	$(Q)for table in $(filter %/messages.def,$^); do \
		echo "add_table('$$(basename $$(dirname $$table))', [=[" && cat $$table && echo ']=])' || exit; done >>$@

$(man_page): packaging/harrow.1.in $(program)
	$(call say,GEN)
	$(Q)$(program) --man >$@.commands && \
		sed -e 's/@VERSION@/$(version)/' -e '/^@COMMANDS@$$/{r $@.commands' -e 'd}' $< >$@ && rm $@.commands

$(definitions): $(program)
	$(call say,GEN)
	$(Q)mkdir -p $(@D) && $(program) --definitions >$@

# Plain `make` installs no packages, and must work without the converter. A directory changes when a page is removed.
$(reference)/index.html: $(program) README.md CHANGELOG.md CONTRIBUTING.md \
		$(wildcard docs docs/* docs/*/* docs/*/*/*.md)
	$(call say,GEN)
	$(Q)rm -rf $(@D) && if command -v cmark-gfm >/dev/null; then $(program) --reference $(@D); else \
		echo "the HTML reference is left out, because cmark-gfm is missing; 'make deps' installs it" >&2; fi

# Without line numbers, the file changes only when a description does.
$(descriptions): FORCE
	@mkdir -p $(@D) && text=$$(base/descriptions.sh) && text=$$(printf '%s\n' "$$text" | sed 's/:[0-9]*:/::/') && \
		{ printf '%s\n' "$$text" | cmp -s - $@ || printf '%s\n' "$$text" >$@; }

$(embedded): base/embed.sh $(descriptions) $(embedded_files) $(BUILD)/files
	$(call say,EMBED)
	$(Q)mkdir -p $(@D) && base/embed.sh $(descriptions) $(embedded_files) >$@

# A stamp is rewritten only when its text has changed; its dependents are then rebuilt.
stamp = @mkdir -p $(@D) && { printf '%s\n' '$(1)' | cmp -s - $@ || printf '%s\n' '$(1)' >$@; }

$(BUILD)/flags: FORCE
	@$(CC) $(language_flags) -E -x c /dev/null >/dev/null || \
		{ echo "$(CC) lacks C23; 'make deps' installs a compiler, or name GCC 14 or later with CC=" >&2; exit 1; }
	@pkg-config --print-errors --exists '$(PACKAGES_LEAST)' && $(has_http_parser) || \
		{ echo "libraries are missing or too old (see above); 'make deps' installs them" >&2; exit 1; }
	$(call stamp,$(compile) $(library_flags) $(inline_flags) $(TEST_OPT))

$(BUILD)/hot-files: FORCE
	$(call stamp,$(hot_sources))

$(BUILD)/gen/build.c: FORCE
	$(call stamp,const char harrow_build[] = "$(version) ($(origin_of_sources))";)

$(BUILD)/files: FORCE
	$(call stamp,$(link) $(libs) $(objects) $(check_library_sources) $(embedded_files) $(test_support_sources))

-include $(patsubst %.o,%.d,$(objects) $(hot_parts) $(call object_of,$(hot_sources) $(call tests_named,*.c)))
-include $(BUILD)/obj/tests/trust/matrix/servers/bundled.d

run_tests = @MAKEFLAGS= HARROW_MAKE='$(MAKE) $(MAKEOVERRIDES)' HARROW_JOBS=$(JOBS) FUZZ_SECONDS=$(1) tests/run.sh

libraries: # whether all libraries are here, in versions that suffice
	@pkg-config --exists '$(PACKAGES_LEAST)' && $(has_http_parser)

deps: ## install what `make check` needs (Debian, Ubuntu), if it is missing
	@.ci/deps check

demo: ## build harrow, run a scenario that holds and one that does not, leave the reports in build/demo
	@.ci/deps build
	+@$(MAKE) --no-print-directory -j$(JOBS) all
	@$(program) demo --out $(BUILD)/demo

check: ## the tests for each commit; TIER=ci adds the longer tests, linters, sanitizers and fuzzers, as on a push
	$(if $(filter check ci,$(TIER)),,$(error TIER is check or ci; see also check-nightly and check-all))
	@.ci/deps $(TIER)
	$(call run_tests,) $(TIER:ci=check-ci)

check-changed: deps ## the tests of the directories that the current work touches, also the longer ones
	$(call run_tests,) changed

check-nightly: ## for each night: more tests, fresh seeds, and a seventh of the slowest tests
check-all: ## before a release: all tests at their full size; it resumes after an interruption
check-nightly check-all:
	@.ci/deps ci
	@.ci/deps all || echo "$@: tests of the missing programs are skipped" >&2
	$(call run_tests,30) $@

coverage: ## the lines of harrow that the tests of a push reach, by directory
	@.ci/deps coverage
	$(call run_tests,) coverage

check-systems: ## build and test on Debian 13, with the newest compilers, and for arm64; SYSTEMS=NAME for one of them
	@.ci/deps systems
	@.ci/systems $(SYSTEMS)

test: ## the unit tests, built plainly
	$(call run_tests,) unit

valgrind: ## the unit tests under valgrind
	$(call run_tests,) valgrind

fuzz: ## every fuzzer for FUZZ_SECONDS=300
	$(call run_tests,$(FUZZ_SECONDS)) fuzz

fuzz-smoke: ## every fuzzer with the inputs that CI tries
	$(call run_tests,) fuzz

bench: all ## measure; BENCH=NAME for one of them
	@$(program) bench $(BENCH)

bench-compare: $(program) ## compare the speed with the last release, or with REFERENCE=COMMIT or REFERENCE=PROGRAM
	@packaging/compare-speed.sh $(program) $(REFERENCE)

transcripts: $(program) ## write the golden files and the output of the manual's examples again
	@HARROW=$(abspath $(program)) tests/docs/examples.sh write

format: ## format the C code in place
	@tests/project/format.sh fix

lint: ## formatting, layers, style, and the linters on the whole tree
	$(call run_tests,0) lint

# Quotes allow spaces in PREFIX, but keep the shell from expanding a tilde.
override PREFIX := $(patsubst ~/%,$(HOME)/%,$(PREFIX))
root = "$(DESTDIR)$(PREFIX)"
libdir = $(if $(filter /%,$(LIBDIR)),,$(PREFIX)/)$(LIBDIR)
lib = "$(DESTDIR)$(libdir)"
# The manual keeps its place beside the README and the shipped files, so that its relative links work.
documentation = $(root)/share/doc/harrow
bash_completion = $(root)/share/bash-completion/completions/harrow
zsh_completion = $(root)/share/zsh/$(if $(filter /usr,$(PREFIX)),vendor-completions,site-functions)/_harrow
fish_completion = $(root)/share/fish/vendor_completions.d/harrow.fish

install: all ## install everything under PREFIX=/usr/local, the library in LIBDIR=PREFIX/lib; also takes DESTDIR
	install -D -m 755 -t $(root)/bin $(program)
	install -D -m 644 -t $(root)/share/man/man1 $(man_page)
	install -D -m 644 $(dissector) $(root)/share/harrow/wireshark/harrow.lua
	install -D -m 644 -t $(root)/share/harrow/lua $(definitions)
	install -D -m 644 -t $(root)/share/harrow/scenarios scenarios/*.lua
	install -D -m 644 -t $(root)/share/harrow/targets targets/shipped/*.lua
	install -D -m 644 -t $(root)/share/harrow/targets/lib targets/shipped/lib/*.lua
	for file in $(client_libraries:targets/%=%); do \
		install -D -m 644 targets/$$file $(root)/share/harrow/$$file || exit; done
	cp -R docs/examples $(root)/share/harrow && chmod -R u=rwX,go=rX $(root)/share/harrow/examples
	rm -rf $(documentation)/docs $(documentation)/html
	find README.md CHANGELOG.md CONTRIBUTING.md LICENSE docs -type f -exec install -D -m 644 {} $(documentation)/{} ';'
	[ ! -d $(reference) ] || { cp -R $(reference) $(documentation) && chmod -R u=rwX,go=rX $(documentation)/html; }
	ln -sfn ../../harrow/scenarios $(documentation)/scenarios
	ln -sfn ../../harrow/targets $(documentation)/targets
	install -D -m 644 packaging/completion.bash $(bash_completion)
	install -D -m 644 packaging/completion.zsh $(zsh_completion)
	install -D -m 644 packaging/completion.fish $(fish_completion)
	install -d $(lib)/pkgconfig
	install -m 644 $(check_library) $(lib)
	install -m 755 $(check_shared) $(lib)
	ln -sf $(notdir $(check_shared)) $(lib)/$(check_soname)
	ln -sf $(check_soname) $(lib)/libharrow-check.so
	install -D -m 644 -t $(root)/include checkers/harrow-check.h
	install -D -m 644 -t $(root)/share/man/man3 docs/libharrow-check.3
	sed 's|@PREFIX@|$(PREFIX)|; s|@LIBDIR@|$(libdir)|; s|@VERSION@|$(check_version)|' checkers/harrow-check.pc.in \
		>$(lib)/pkgconfig/harrow-check.pc
	@[ -n "$(DESTDIR)" ] || echo "To use the shared library, run ldconfig as root or add $(libdir) to LD_LIBRARY_PATH."

uninstall: ## remove what install installed
	rm -f $(root)/bin/harrow $(root)/share/man/man1/harrow.1 $(root)/share/man/man3/libharrow-check.3 \
		$(lib)/libharrow-check.* $(lib)/pkgconfig/harrow-check.pc $(root)/include/harrow-check.h \
		$(bash_completion) $(zsh_completion) $(fish_completion)
	rm -rf $(root)/share/harrow $(documentation)

dist: ## the source archive build/harrow-VERSION.tar.gz
	@packaging/dist.sh $(version) $(BUILD)

deb: dist ## Debian packages, in build/deb
	@.ci/deps deb
	@packaging/deb.sh $(version) $(BUILD)

clean: ## remove everything that was built
	rm -rf build

help: ## this list
	@awk -F ':.*## ' '/^[a-z-]+:.*## / {printf "  make %-14s %s\n", $$1, $$2}' Makefile
