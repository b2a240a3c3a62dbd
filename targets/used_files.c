/* Finds the programs and files that a target uses, by searching its commands and its text for paths. */
#include "targets/target.h"

#include <limits.h>
#include <stdlib.h>
#include <sys/param.h>
#include <sys/stat.h>

struct file_search {
    target_file_visitor *visit;
    void *ctx;
};

static bool visit_if_file(const struct file_search *s, const char *folder, const char *name, size_t size) {
    struct stat status;
    char *path = xformat("%s%.*s", folder, (int)size, name);
    bool is_file = stat(path, &status) == 0 && S_ISREG(status.st_mode);
    if (is_file) s->visit(s->ctx, path);
    free(path);
    return is_file;
}

/* Visits the files below `folder` that the text names by a path that begins with a slash, as in --config=/etc/x.conf.
 * A path may contain spaces and the like, so this tries each place in the line where it may end. */
static void search_text(const struct file_search *s, const char *folder, const char *text) {
    static const char separators[] = " \t\r\n\"'`:;,=&|<>()[]{}@";
    for (const char *at = text; (at = strchr(at, '/')); at++) {
        if (at > text && !strchr(separators, at[-1])) continue;
        for (size_t size = MIN(strcspn(at, "\n"), PATH_MAX); size > 1; size--)
            if (strchr(separators, at[size]) && visit_if_file(s, folder, at, size)) break;
    }
}

static void search_command(void *search, const char *const *argv, const char *const *env) {
    const struct file_search *s = search;
    if (argv) s->visit(s->ctx, argv[0]);
    while (argv && *argv) search_text(s, "", *argv++);
    while (env && *env) search_text(s, "", *env++);
}

void target_each_file(const struct target *t, uint32_t size, target_file_visitor *visit, void *ctx) {
    struct file_search s = {visit, ctx};
    if (t->program && *t->program) visit(ctx, t->program);
    if (t->image) visit(ctx, t->image);
    for (uint32_t i = 0; i < t->services.count; i++)
        if (t->of_service[i].image) visit(ctx, t->of_service[i].image);
    if (t->argv) visit(ctx, t->name); /* it may be a link, which argv has resolved */
    search_command(&s, (const char *const *)t->argv, (const char *const *)t->env);
    if (t->file) third_party_each_command(t->file, t->spec, size, search_command, &s);
    if (!t->file || !t->folder) return;
    char *text = xformat("%.*s", (int)t->text.size, (const char *)t->text.data);
    search_text(&s, t->folder, text); /* the commands of clients and of process.run: cluster.here .. "/client.py" */
    free(text);
}
