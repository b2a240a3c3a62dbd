# How the Makefile compiles and links: variants, warnings, and tuning for speed. None of it may change a simulated run.

# The variants that the checks build in addition to the default one.
VARIANT_gcc-O0 := CC=gcc OPT=-O0
VARIANT_clang-O2 := CC=clang-22 OPT=-O2
# Tracing comparisons guides a long search of the fuzzers, but slows all tests down.
unguided := -fno-sanitize-coverage=trace-cmp,stack-depth,indirect-calls
VARIANT_sanitize := CC=clang-22 OPT=-O1 SANITIZE=fuzzer-no-link,address,undefined \
	CFLAGS="-gline-tables-only $(if $(HARROW_GUIDED),,$(unguided))"
# Atomic counters would make the simulator several times slower. At -O1, gcc warns about dead branches.
VARIANT_coverage := CC=gcc OPT=-O1 \
	CFLAGS="-w --coverage -fprofile-update=single -fprofile-exclude-files=^tests/" \
	LDFLAGS="--coverage -Wl,--wrap=_exit,--wrap=__gcov_exit \
		-Wl,--wrap=lua_sethook,--wrap=luaL_newstate,--wrap=luaL_loadbufferx" \
	coverage_objects="build/coverage/obj/tests/coverage_exit.o build/coverage/obj/tests/coverage_lua.o"
VARIANTS := gcc-O0 clang-O2 sanitize
GOALS := all

# Links named gcc and clang that call ccache, where it is installed. It fails if it cannot write its directory.
ccache_links := $(firstword $(wildcard /usr/lib/ccache /usr/lib64/ccache))
ifneq ($(and $(ccache_links),$(shell cache=$$(ccache -k cache_dir 2>/dev/null) && mkdir -p "$$cache" 2>/dev/null && \
	test -w "$$cache" && echo yes)),)
export PATH := $(ccache_links):$(PATH)
# It takes the headers from the .d files instead of preprocessing each source twice.
export CCACHE_DEPEND := 1
# The tests build in another locale than a shell does, which changes only the language of warnings.
export CCACHE_SLOPPINESS ?= locale
endif

sanitize_flags = $(if $(SANITIZE),-fsanitize=$(1) -fno-sanitize-recover=all -fno-omit-frame-pointer)
warning_flags := -Wall -Wextra -Wno-missing-field-initializers -Wno-unused-parameter -Wshadow -Wconversion $(WERROR)
# gcc clears and copies with "rep stos" and "rep movs", which are slower than memset and memcpy for small sizes.
copy_flags := $(shell $(CC) -mstringop-strategy=libcall -E -x c /dev/null >/dev/null 2>&1 && \
	echo -mstringop-strategy=libcall)
# The same arithmetic on every CPU. On arm64, char would be unsigned, and clang would round a * b + c only once.
language_flags := -std=c23 -D_GNU_SOURCE -fsigned-char -ffp-contract=off
compile = $(CC) $(language_flags) $(OPT) -g -pthread -fno-plt $(warning_flags) $(copy_flags) \
	$(call sanitize_flags,$(SANITIZE)) -I. $(PACKAGES_CFLAGS) $(CFLAGS) $(object_flags)
link = $(CC) $(OPT) -g -pthread $(call sanitize_flags,$(SANITIZE)) $(LDFLAGS)
# There are a hundred test programs, and lld links each in a fraction of the time.
link_test = $(link) $(if $(shell command -v ld.lld),-fuse-ld=lld)
link_fuzzer = $(subst fuzzer-no-link,fuzzer,$(link_test))
# A cross compiler has its own binutils.
ifeq ($(origin AR),default)
AR = $(shell $(CC) -print-prog-name=ar)
endif
OBJCOPY ?= $(shell $(CC) -print-prog-name=objcopy)
libs := $(PACKAGES_LIBS) -lm
# For the sources of the library of checkers. One object serves the program, the archive and the shared library.
library_flags := -fPIC -fvisibility=hidden

# The code that runs for each simulated event, and for each line of a history file. gcc optimizes it as one unit. It
# includes every protocol, so that `harrow compare` measures them alike.
compiler := $(patsubst gcc-%,gcc,$(notdir $(CC)))$(findstring clang,$(shell $(CC) --version 2>/dev/null))
ifeq ($(compiler) $(OPT) $(SANITIZE),gcc -O2 )
hot_sources := $(filter harness/worlds/sim/% harness/worlds/client/% \
	$(addprefix targets/node/,replica.c replica_byzantine.c requests.c admission.c proposals.c) \
	targets/kv/% targets/wal/% targets/protocols/% base/cluster/operations.c base/cluster/members.c \
	harness/worlds/regions.c harness/run/drive/loop.c harness/script/workloads/workload.c \
	harness/script/workloads/arrivals.c \
	history/history.c $(addprefix history/formats/,events.c jsonl.c jsonl_fast_path.c line.c) \
	nemesis/disk.c nemesis/disk_faults.c nemesis/active.c \
	base/bytes.c base/hash.c base/heap.c base/prng.c,$(sources))
hot_object := $(BUILD)/obj/hot.o
inline_flags := --param max-inline-insns-auto=150 --param inline-unit-growth=200 -fno-tree-vectorize \
	-falign-jumps=1 -falign-loops=1
endif
hot_parts := $(hot_sources:%.c=$(BUILD)/obj/hot/%.o)

$(call object_of,$(check_library_sources)): private object_flags = $(library_flags)
# With sanitizers, optimizing cold code takes longer than running it.
cold_sources := $(filter-out harness/worlds/sim/%, \
	$(filter harness/% reports/% nemesis/% targets/runtime/%,$(sources)))
$(call object_of,$(cold_sources)): private object_flags = $(if $(findstring fuzzer,$(SANITIZE)),-O0)
$(call object_of,$(test_sources)): private object_flags = \
	$(TEST_OPT) $(if $(findstring fuzzer,$(SANITIZE)),-fno-sanitize=fuzzer-no-link)
# cmocka 2 deprecates assert_in_range, but Debian 12's cmocka lacks its replacements.
$(BUILD)/obj/tests/%.o: private PACKAGES_CFLAGS += -DCMOCKA_DISABLE_DEPRECATION_WARNINGS

$(hot_parts) $(hot_object): private object_flags = $(inline_flags) -flto=auto -fvisibility=hidden
