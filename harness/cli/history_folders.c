/* Searches folders for a history; see the header. */
#include "harness/cli/history_folders.h"

#include <dirent.h>
#include <libgen.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/extensions.h"
#include "base/file.h"
#include "history/formats/import.h"

#define SEARCH_DEPTH_MAX 3 /* deep enough for Jepsen's layout, store/TEST/RUN */

static char *join_path(const char *folder, const char *name) {
    size_t size = strlen(folder);
    return xformat("%s%s%s", folder, size && folder[size - 1] == '/' ? "" : "/", name);
}

static char *find_history_in(const char *folder) {
    static const char *const names[] = {"history.edn",    "history.jsonl",    "history.json",    "history.txt",
                                        "history.edn.gz", "history.jsonl.gz", "history.json.gz", "history.txt.gz",
                                        "jepsen.log",     "jepsen.log.gz",    "test.jepsen"};
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        char *path = join_path(folder, names[i]);
        if (access(path, F_OK) == 0 && !is_folder(path)) return path;
        free(path);
    }
    return history_is_etcd_report(folder) ? xstrdup(folder) : nullptr;
}

/* Returns the path that the link or text file `latest` in this folder stands for, or NULL. */
static char *find_latest(const char *folder) {
    char *link = join_path(folder, "latest");
    if (is_folder(link)) return link;
    char *name = file_read_text(link);
    name[strcspn(name, "\r\n")] = 0;
    char *path = *name ? join_path(folder, name) : nullptr;
    free(link);
    free(name);
    return path;
}

static char *find_history_below(const char *folder, int depth, bool by_latest);

/* Compares the names of the folders that contain two files. */
static int compare_run_names(const char *a, const char *b) {
    return strverscmp(basename(dirname(strdupa(a))), basename(dirname(strdupa(b))));
}

/* Returns the history of the run whose name sorts last. Jepsen names runs by their time. */
static char *find_newest_history(const char *folder, int depth, bool by_latest) {
    struct dirent **entries = nullptr;
    int count = scandir(folder, &entries, nullptr, versionsort);
    char *best = nullptr;
    for (int i = 0; i < count; i++) {
        const char *name = entries[i]->d_name;
        bool is_link = strcmp(name, "latest") == 0 || strcmp(name, "current") == 0;
        char *path = *name == '.' || (is_link && !by_latest) ? nullptr : join_path(folder, name);
        char *found = path && is_folder(path) ? find_history_below(path, depth + 1, by_latest) : nullptr;
        free(path);
        free(entries[i]);
        bool newer = found && (!best || compare_run_names(found, best) >= 0);
        free(newer ? best : found);
        if (newer) best = found;
    }
    free(entries);
    return best;
}

static char *find_history_below(const char *folder, int depth, bool by_latest) {
    char *found = find_history_in(folder);
    if (found || depth == SEARCH_DEPTH_MAX) return found;
    char *latest = by_latest ? find_latest(folder) : nullptr;
    if (latest && is_folder(latest)) found = find_history_below(latest, depth + 1, true);
    free(latest);
    return found ? found : find_newest_history(folder, depth, by_latest);
}

static bool is_of_aborted_run(const char *file) {
    const char *name = strrchr(file, '/');
    return name && (text_begins_with(bytes_str(name), bytes_str("/jepsen.log")) || strcmp(name, "/test.jepsen") == 0);
}

/* An older run must not pass for one that was aborted. */
char *find_history(const char *folder) {
    char *newest = find_history_below(folder, 0, false);
    if (newest && is_of_aborted_run(newest)) return newest;
    free(newest);
    return find_history_below(folder, 0, true);
}

void note_choice_of_file(const char *folder, const char *file, struct history *h) {
    char *newest = find_history_below(folder, 0, false), *real = realpath(file, nullptr);
    if (is_of_aborted_run(file))
        history_caveat(h, "the run has only a jepsen.log, so it may have been aborted");
    else if (newest && real && strcmp(newest, file) != 0 && compare_run_names(newest, real) > 0)
        history_caveat(h, "this is the run that `latest` names, but %s is later", dirname(newest));
    free(newest);
    free(real);
}
