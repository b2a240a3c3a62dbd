/* Parses --hosts and --connect. A line of a file is NAME [FOLDER [COMMAND...]], where - stands for the default folder.
 * Words are quoted as in a shell, but nothing is expanded, and no shell ever sees a name. */
#include "harness/worlds/hosts/remote/connect.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define WORDS_MAX 64u
#define SPACES " \t\r\n"
/* Without a terminal, ssh cannot ask; BatchMode makes it say so. All else comes from the user's configuration. */
#define SSH "ssh -T -o BatchMode=yes -- {}"

struct words {
    char *word[WORDS_MAX];
    size_t count;
};

static char *keep(struct host_list *list, const char *text) {
    return arena_copy(&list->arena, text, strlen(text) + 1);
}

static int split_words(struct host_list *list, const char *line, struct words *out, struct error *e) {
    char *to = arena_alloc(&list->arena, strlen(line) + 1);
    for (out->count = 0; *(line += strspn(line, SPACES)) && *line != '#'; *to++ = 0) {
        if (out->count == WORDS_MAX) return error_set(e, "there are more than %u words", WORDS_MAX);
        out->word[out->count++] = to;
        char quote = 0;
        for (; *line && (quote || !strchr(SPACES, *line)); line++) {
            if (quote ? *line == quote : *line == '"' || *line == '\'')
                quote = quote ? 0 : *line;
            else if (*line == '\\' && quote != '\'' && line[1] && strchr("\\\"' ", line[1]))
                *to++ = *++line;
            else
                *to++ = *line;
        }
        if (quote) return error_set(e, "the quote %c is not closed", quote);
    }
    return 0;
}

/* Puts the name in place of each {}, and appends `sh`. That single word means the same to commands that join their
 * arguments for a shell, like ssh, and to those that do not. */
static int set_command(struct host_list *list, struct host_entry *h, char *const *words, size_t count,
                       struct error *e) {
    h->command = arena_alloc(&list->arena, (count + 2) * sizeof *h->command);
    bool options_ended = false;
    for (size_t i = 0; i < count; i++) {
        if (*h->name == '-' && !options_ended && strncmp(words[i], "{}", 2) == 0)
            return error_set(e, "%s would take the name '%s' for an option; put -- before {}", words[0], h->name);
        options_ended |= strcmp(words[i], "--") == 0;
        struct buffer word = {};
        const char *rest = words[i];
        for (const char *at; (at = strstr(rest, "{}")); rest = at + 2)
            buffer_printf(&word, "%.*s%s", (int)(at - rest), rest, h->name);
        buffer_append(&word, rest, strlen(rest) + 1);
        h->command[i] = keep(list, (char *)word.data);
        buffer_free(&word);
    }
    h->command[count] = keep(list, "sh");
    h->command[count + 1] = nullptr;
    return 0;
}

static int add_host(struct host_list *list, const struct words *w, const struct words *connect, struct error *e) {
    const char *name = w->word[0];
    if (!*name) return error_set(e, "a host has no name");
    for (size_t i = 0, size; name[i]; i += size)
        if (!(size = utf8_size(bytes_str(name + i))) || (uint8_t)name[i] < ' ')
            return error_set(e, "a name has a control character, or is not UTF-8");
    if (list->count == HOSTS_MAX) return error_set(e, "there are more than %u hosts", HOSTS_MAX);
    for (uint32_t i = 0; i < list->count; i++)
        if (strcmp(list->host[i].name, name) == 0)
            return error_set(e, "'%s' is listed twice; list it once, since nodes can share a host", name);
    struct host_entry *h = &list->host[list->count++];
    h->name = name;
    if (w->count > 1 && *w->word[1] && strcmp(w->word[1], "-") != 0) h->folder = w->word[1];
    return w->count > 2 ? set_command(list, h, w->word + 2, w->count - 2, e)
                        : set_command(list, h, connect->word, connect->count, e);
}

static int read_names(struct host_list *list, const char *names, const struct words *connect, struct error *e) {
    for (char *rest = keep(list, names), *name; (name = strsep(&rest, ","));) {
        name += strspn(name, SPACES);
        for (size_t size = strlen(name); size && strchr(SPACES, name[size - 1]);) name[--size] = 0;
        if (add_host(list, &(struct words){{name}, 1}, connect, e)) return -1;
    }
    return 0;
}

static int read_line(struct host_list *list, const char *line, const struct words *connect, struct error *e) {
    struct words w;
    if (split_words(list, line, &w, e)) return -1;
    if (w.count && strchr(w.word[0], ',')) return error_set(e, "the name has a comma; write one host on each line");
    return w.count ? add_host(list, &w, connect, e) : 0;
}

static int read_file(struct host_list *list, const char *path, const struct words *connect, struct error *e) {
    FILE *in = fopen(path, "re");
    if (!in) return error_set(e, "%s", strerror(errno));
    char *text = nullptr;
    ssize_t size = getdelim(&text, &(size_t){}, 0, in);
    int failed = 0, number = 0;
    if (size < 0 && ferror(in)) failed = error_set(e, "%s", strerror(errno));
    if (size > 0 && !text[size - 1]) failed = error_set(e, "this is not text in UTF-8; save the file as that");
    for (char *line = size > 0 ? text : nullptr, *next; line && !failed; line = next) {
        char *end = strpbrk(line, "\r\n");
        next = end ? end + 1 + (strncmp(end, "\r\n", 2) == 0) : nullptr;
        if (end) *end = 0;
        if (strncmp(line, "\xef\xbb\xbf", 3) == 0) line += 3; /* a byte order mark */
        struct error why;
        number++;
        if (read_line(list, line, connect, &why)) failed = error_set(e, "line %d: %s", number, why.text);
    }
    free(text);
    fclose(in);
    return failed || list->count ? failed : error_set(e, "the file lists no host");
}

static int read_connect(struct host_list *list, const char *connect, struct words *out, struct error *e) {
    char *line = xformat("%s%s", connect, strstr(connect, "{}") ? "" : " {}");
    int failed = split_words(list, line, out, e);
    free(line);
    if (!failed && (!out->count || strcmp(out->word[0], "{}") == 0))
        return error_set(e, "expected a command, such as 'kubectl exec -i {} --'");
    return failed;
}

struct host_list *host_list_parse(const char *hosts, const char *connect, struct error *e) {
    struct host_list *list = xcalloc(1, sizeof *list);
    list->launcher = -1;
    struct words command;
    struct error why;
    struct stat st;
    bool is_file = stat(hosts, &st) == 0 ? !S_ISDIR(st.st_mode) || strchr(hosts, '/')
                                         : strchr(hosts, '/') && !connect; /* kubectl has names such as pod/a */
    if (read_connect(list, connect ? connect : SSH, &command, &why))
        error_set(e, "--connect: %s", why.text);
    else if ((is_file ? read_file : read_names)(list, hosts, &command, &why))
        error_set(e, "--hosts %.300s: %s", hosts, why.text);
    else
        return list;
    host_list_free(list);
    return nullptr;
}

void host_list_free(struct host_list *list) {
    if (!list) return;
    if (list->launcher >= 0) close(list->launcher);
    arena_free(&list->arena);
    free(list);
}
