/* Linked into the programs of `make coverage`. It marks each line of the embedded Lua files that runs.
 *
 * The marks are in the file that HARROW_LUA_MARKS names, which tests/coverage_lua.py reads. All processes map it, so
 * one that is killed loses nothing. */
#include <assert.h>
#include <fcntl.h>
#include <lauxlib.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "base/embedded.h"

lua_State *__real_luaL_newstate(void);
int __real_luaL_loadbufferx(lua_State *L, const char *text, size_t size, const char *name, const char *mode);
void __real_lua_sethook(lua_State *L, lua_Hook hook, int mask, int interval);

static struct marks { /* one for each embedded file */
    char name[128];
    bool lines[896]; /* a source file has at most 800 lines */
} *marks;

__attribute__((constructor)) static void map_marks(void) {
    const char *path = getenv("HARROW_LUA_MARKS");
    int fd = path ? open(path, O_RDWR | O_CLOEXEC) : -1;
    if (fd < 0) return;
    size_t size = embedded_files_count * sizeof *marks;
    assert(lseek(fd, 0, SEEK_END) >= (off_t)size);
    marks = mmap(nullptr, size, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    assert(marks != MAP_FAILED);
    close(fd);
}

/* Some files are loaded under a short name, such as "@etcd", for the sake of error messages. A target file is
 * followed by the files that it requires. */
static struct alias {
    char name[64];
    const struct embedded_file *file;
} aliases[32];
static _Atomic size_t aliases_count;

static const struct embedded_file *file_of(const char *chunk) {
    for (size_t i = 0; i < aliases_count; i++)
        if (strcmp(aliases[i].name, chunk) == 0) return aliases[i].file;
    return embedded_find(chunk + 1); /* after @ or = */
}

int __wrap_luaL_loadbufferx(lua_State *L, const char *text, size_t size, const char *name, const char *mode) {
    static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
    for (size_t i = 0; marks && i < embedded_files_count; i++) {
        const struct embedded_file *file = &embedded_files[i];
        if (file->size > size || memcmp(file->text, text, file->size) != 0) continue;
        pthread_mutex_lock(&lock);
        if (!file_of(name) && aliases_count < sizeof aliases / sizeof *aliases) {
            strncpy(aliases[aliases_count].name, name, sizeof aliases->name - 1);
            aliases[aliases_count].file = file;
            aliases_count++;
        }
        pthread_mutex_unlock(&lock);
    }
    return __real_luaL_loadbufferx(L, text, size, name, mode);
}

static void mark_line(lua_State *L, lua_Debug *frame) {
    static thread_local const struct embedded_file *file;
    lua_getinfo(L, "S", frame);
    if (!file || strcmp(file->name, frame->source + 1) != 0) file = file_of(frame->source);
    if (!file || (size_t)frame->currentline >= sizeof marks->lines) return;
    struct marks *m = &marks[file - embedded_files];
    if (!*m->name) strncpy(m->name, file->name, sizeof m->name - 1);
    m->lines[frame->currentline] = true;
}

/* A Lua state has only one hook, and harrow needs that for its limits. So each hook of harrow gets a relay, which
 * handles the lines and passes the other events on. A coroutine inherits the relay. The first relay stands for none. */
#define RELAYS 6
static _Atomic(lua_Hook) hooks[RELAYS];

#define RELAY(i)                                                                                                       \
    static void relay_##i(lua_State *L, lua_Debug *frame) {                                                            \
        lua_Hook hook = frame->event == LUA_HOOKLINE ? mark_line : hooks[i];                                           \
        if (hook) hook(L, frame);                                                                                      \
    }
RELAY(0)
RELAY(1)
RELAY(2)
RELAY(3)
RELAY(4)
RELAY(5)
static const lua_Hook relays[RELAYS] = {relay_0, relay_1, relay_2, relay_3, relay_4, relay_5};

static lua_Hook relay_of(lua_Hook hook) {
    if (!hook || hook == relay_0) return relay_0;
    for (int i = 1; i < RELAYS; i++) {
        lua_Hook found = nullptr;
        if (hook == relays[i] || atomic_compare_exchange_strong(&hooks[i], &found, hook) || found == hook)
            return relays[i];
    }
    abort(); /* add a relay */
}

void __wrap_lua_sethook(lua_State *L, lua_Hook hook, int mask, int interval) {
    if (marks)
        __real_lua_sethook(L, relay_of(mask ? hook : nullptr), mask | LUA_MASKLINE, interval);
    else
        __real_lua_sethook(L, hook, mask, interval);
}

/* The states that harrow makes with lua_newstate have limits, so they get a hook anyway. */
lua_State *__wrap_luaL_newstate(void) {
    lua_State *L = __real_luaL_newstate();
    if (L) __wrap_lua_sethook(L, nullptr, 0, 0);
    return L;
}
