/* The allocator of Lua states. Each state has one mapping with its own free lists. So an initialized state can be saved
 * by copying the mapping, and restored to the same addresses in a few microseconds, with all its pointers valid. A
 * state is also freed as a whole. This matters because a hunt needs thousands of states a minute.
 *
 * A state may need half a gigabyte, but most need a few megabytes. Unused pages count towards `ulimit -v`, so under
 * such a limit, a mapping starts small, at an address where it has room to grow in place. */
#include "harness/script/sandbox/sandbox.h"

#include <sys/mman.h>
#include <sys/resource.h>
#include <unistd.h>

#define SIZE_CLASS_STEP 16u
#define SMALL_SIZE_CLASSES 64u /* size classes grow by SIZE_CLASS_STEP up to 1 KiB, then by powers of two */
#define SIZE_CLASSES (SMALL_SIZE_CLASSES + 32u)
#define RETAINED_BYTES_MAX ((size_t)4 << 20) /* pages beyond this are returned to the kernel when a script ends */
#define MAPPING_SLACK_BYTES ((size_t)1 << 20)
#define MAPPING_STEP_BYTES ((size_t)8 << 20)
#define VACANT_BYTES ((uintptr_t)1 << 40) /* the distance from the heap, and the size, of the area for mappings */
#define BYTES_PER_INSTRUCTION 64          /* allocating this many bytes is charged as one instruction */

struct heap_usage {
    size_t high_water; /* offset of the first byte that has never been allocated */
    uint8_t *free_lists[SIZE_CLASSES];
    size_t memory_used;
};

struct allocator {
    uint8_t *base;
    size_t reserved, mapped; /* how far the mapping may grow, and its present size */
    struct heap_usage usage;
    lua_State *L;
    struct heap_usage snapshot_usage;
    struct buffer snapshot;
    globals_opener *snapshot_opener; /* NULL until allocator_save is called */
};

static struct allocator *cached_allocator; /* the allocator of the last script, kept for the next one */

static size_t size_class_of(size_t size) {
    if (size <= SMALL_SIZE_CLASSES * SIZE_CLASS_STEP) return (size + SIZE_CLASS_STEP - 1) / SIZE_CLASS_STEP - 1;
    size_t bits = (size_t)(64 - __builtin_clzll(size - 1)); /* 2^bits >= size > 2^10 */
    return SMALL_SIZE_CLASSES + bits - 11;
}

static size_t class_size(size_t class) {
    return class < SMALL_SIZE_CLASSES ? (class + 1) * SIZE_CLASS_STEP : (size_t)1 << (class - SMALL_SIZE_CLASSES + 11);
}

static void grow_mapping(struct allocator *a, size_t size) {
    size += MAPPING_STEP_BYTES - size % MAPPING_STEP_BYTES;
    if (size > a->reserved) size = a->reserved;
    if (mremap(a->base, a->mapped, size, 0) == MAP_FAILED) out_of_memory(size - a->mapped);
    a->mapped = size;
}

static inline void *block_alloc(struct allocator *a, size_t class) {
    uint8_t **list = &a->usage.free_lists[class];
    if (*list) {
        uint8_t *block = *list;
        memcpy(list, block, sizeof *list);
        return block;
    }
    size_t size = class_size(class);
    if (size > a->reserved - a->usage.high_water) return nullptr;
    uint8_t *block = a->base + a->usage.high_water;
    a->usage.high_water += size;
    if (a->usage.high_water > a->mapped) grow_mapping(a, a->usage.high_water);
    return block;
}

static void block_free(struct allocator *a, void *block, size_t class) {
    memcpy(block, &a->usage.free_lists[class], sizeof(uint8_t *));
    a->usage.free_lists[class] = block;
}

/* For a block that grows: checks the memory limit, and charges the instruction budget. */
static bool charge_allocation(struct script *s, size_t old_bytes, size_t size) {
    size_t used = s->limits.allocator->usage.memory_used;
    if (s->limits.memory_max < used || size - old_bytes > s->limits.memory_max - used) {
        s->limits.memory_refused = true;
        return false;
    }
    s->limits.budget -= (int64_t)(size / BYTES_PER_INSTRUCTION);
    return true;
}

/* The buffer of an unfinished string has no type, so the limit on strings does not apply to that buffer. */
static void *allocate_new(struct script *s, size_t type, size_t size) {
    struct allocator *a = s->limits.allocator;
    if (size > SCRIPT_STRING_BYTES_MAX + 64 && type == LUA_TSTRING) {
        s->limits.string_refused = true;
        return nullptr;
    }
    if (!charge_allocation(s, 0, size)) return nullptr;

    void *block = block_alloc(a, size_class_of(size));
    if (block)
        a->usage.memory_used += size;
    else
        s->limits.memory_refused = true;
    return block;
}

static void *resize(struct script *s, void *old, size_t old_size, size_t size) {
    struct allocator *a = s->limits.allocator;
    if (size > old_size && !charge_allocation(s, old_size, size)) return nullptr;

    void *block = old;
    if (size_class_of(old_size) != size_class_of(size)) {
        block = block_alloc(a, size_class_of(size));
        if (!block) {
            if (size <= old_size) return old; /* Lua relies on shrinking to succeed */
            s->limits.memory_refused = true;
            return nullptr;
        }
        memcpy(block, old, old_size < size ? old_size : size);
        block_free(a, old, size_class_of(old_size));
    }
    a->usage.memory_used = a->usage.memory_used - old_size + size;
    return block;
}

/* For a new object, Lua passes its type as old_size. */
static void *allocate_for_lua(void *context, void *old, size_t old_size, size_t size) {
    struct script *s = context;
    if (!old) return size ? allocate_new(s, old_size, size) : nullptr;
    if (size) return resize(s, old, old_size, size);
    block_free(s->limits.allocator, old, size_class_of(old_size));
    s->limits.allocator->usage.memory_used -= old_size;
    return nullptr;
}

static void *map_at(void *wanted, size_t size) {
    void *base = mmap(wanted, size, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
    if (base == MAP_FAILED) out_of_memory(size);
    return base;
}

/* Returns an address between the heap and the area in which Linux places mappings. They are terabytes apart on x86-64.
 * Each address is used only once; after the last, returns NULL. */
static void *vacant_address(size_t size) {
    static uintptr_t used;
    uintptr_t at = ((uintptr_t)sbrk(0) / VACANT_BYTES + 2) * VACANT_BYTES + used;
    used += (size / MAPPING_STEP_BYTES + 1) * MAPPING_STEP_BYTES;
    return used < VACANT_BYTES ? (void *)at : nullptr;
}

static struct allocator *allocator_new(size_t reserved) {
    struct allocator *a = xcalloc(1, sizeof *a);
    a->reserved = a->mapped = reserved;
    struct rlimit all, data;
    getrlimit(RLIMIT_AS, &all);
    getrlimit(RLIMIT_DATA, &data);
    bool is_limited = all.rlim_cur != RLIM_INFINITY || data.rlim_cur != RLIM_INFINITY;
    void *wanted = is_limited && reserved > MAPPING_STEP_BYTES ? vacant_address(reserved) : nullptr;
    if (wanted) a->mapped = MAPPING_STEP_BYTES;
    a->base = map_at(wanted, a->mapped);
    if (!wanted || a->base == wanted) return a;

    munmap(a->base, a->mapped); /* here, it may have no room to grow */
    a->base = map_at(nullptr, a->mapped = reserved);
    return a;
}

static void allocator_free(struct allocator *a) {
    munmap(a->base, a->mapped);
    buffer_free(&a->snapshot);
    free(a);
}

lua_State *allocator_open(struct script *s, globals_opener *opener) {
    /* Reserve twice the limit, because rounding up to a size class can almost double a block. */
    size_t reserved = 2 * s->limits.memory_max + MAPPING_SLACK_BYTES;
    struct allocator *a =
        cached_allocator && cached_allocator->reserved >= reserved ? cached_allocator : allocator_new(reserved);
    if (a == cached_allocator) cached_allocator = nullptr;
    s->limits.allocator = a;
    if (a->snapshot_opener == opener && a->snapshot_usage.memory_used <= s->limits.memory_max) {
        memcpy(a->base, a->snapshot.data, a->snapshot.size);
        a->usage = a->snapshot_usage;
        lua_setallocf(a->L, allocate_for_lua, s);
        s->limits.restored = true;
        return a->L;
    }
    a->usage = (struct heap_usage){};
#if LUA_VERSION_NUM >= 505
    a->L = lua_newstate(allocate_for_lua, s, 0); /* any hash seed will do: scripts cannot see the hash order */
#else
    a->L = lua_newstate(allocate_for_lua, s);
#endif
    return a->L;
}

void allocator_save(struct script *s, globals_opener *opener) {
    struct allocator *a = s->limits.allocator;
    a->snapshot_opener = opener;
    a->snapshot_usage = a->usage;
    a->snapshot.size = 0;
    buffer_append(&a->snapshot, a->base, a->usage.high_water);
}

struct buffer allocator_copy(const struct script *s) {
    const struct allocator *a = s->limits.allocator;
    struct buffer copy = {};
    buffer_append(&copy, &a->usage, sizeof a->usage);
    buffer_append(&copy, a->base, a->usage.high_water);
    return copy;
}

void allocator_restore(struct script *s, struct buffer *copy) {
    struct allocator *a = s->limits.allocator;
    memcpy(&a->usage, copy->data, sizeof a->usage);
    memcpy(a->base, copy->data + sizeof a->usage, a->usage.high_water);
    buffer_free(copy);
}

void allocator_close(struct script *s) {
    struct allocator *a = s->limits.allocator;
    s->limits.allocator = nullptr;
    if (!a) return;
    size_t kept = (a->snapshot.size > RETAINED_BYTES_MAX ? a->snapshot.size : RETAINED_BYTES_MAX) & ~(size_t)0xffff;
    if (a->usage.high_water > kept) madvise(a->base + kept, a->usage.high_water - kept, MADV_DONTNEED);
    if (cached_allocator) allocator_free(cached_allocator);
    cached_allocator = a;
}
