/* Fills in targets/runtime/schema/template.lua with the system's name, and with what its container image says. */
#include "harness/cli/target/template.h"

#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/embedded.h"
#include "base/file.h"
#include "targets/image/image.h"

#define PLACEHOLDER "SYSTEM"

static void print_lua_string(FILE *out, const char *text) {
    fputc('"', out);
    for (; *text; text++)
        fprintf(out, (unsigned char)*text < ' ' ? "\\%03d" : *text == '"' || *text == '\\' ? "\\%c" : "%c", *text);
    fputc('"', out);
}

static void print_list(FILE *out, const char *before, const char *const *words, const char *after) {
    fprintf(out, "%s{", before);
    for (size_t i = 0; words[i]; i++) {
        fputs(i ? ", " : " ", out);
        print_lua_string(out, words[i]);
    }
    fprintf(out, "%s}%s\n", *words ? " " : "", after);
}

/* A target file names an image relative to its own folder. */
static void print_image(FILE *out, const struct container_image *image, const char *path) {
    char *absolute = strchr(path, '/') && image_is_path(".", image->name) ? realpath(image->name, nullptr) : nullptr;
    fputs("  -- Each node runs in the files of this container image; see docs/reference/applications.md.\n  image = ",
          out);
    print_lua_string(out, absolute ? absolute : image->name);
    fputs(",\n", out);
    free(absolute);
}

static void print_arguments(FILE *out, const struct container_image *image) {
    json_t *volumes = json_object_get(image->config, "Volumes");
    for (void *at = json_object_iter(volumes); at; at = json_object_iter_next(volumes, at)) {
        fputs("      -- The node's disk holds node.folder and the image's volume ", out);
        print_lua_string(out, json_object_iter_key(at));
        fputc('\n', out);
    }
    print_list(out, "      -- `args` follow the image's entry point, ", image->entrypoint, "");
    print_list(out, "      args = ", image->command, ", -- EDIT: add its address, peers and directory");
}

static bool begins_with(const char *line, const char *text) {
    return strncmp(line + strspn(line, " "), text, strlen(text)) == 0;
}

/* Returns false if the image does not change this line of the template. */
static bool print_for_image(FILE *out, const char *line, const struct container_image *image, const char *path) {
    const char *port = json_object_iter_key(json_object_iter(json_object_get(image->config, "ExposedPorts")));
    if (begins_with(line, "local PORT") && port)
        fprintf(out, "local PORT = %lu -- EDIT: the first port that the image exposes\n", strtoul(port, nullptr, 10));
    else if (begins_with(line, "install ="))
        print_image(out, image, path);
    else if (begins_with(line, "argv ="))
        print_arguments(out, image);
    else
        return begins_with(line, "-- harrow looks for this command");
    return true;
}

void template_print_line(FILE *out, const char *line, const char *end, const char *name) {
    for (const char *at; (at = strstr(line, PLACEHOLDER)) && at < end; line = at + strlen(PLACEHOLDER))
        fprintf(out, "%.*s%s", (int)(at - line), line, name);
    fprintf(out, "%.*s\n", (int)(end - line), line);
}

int template_write(const char *path, const char *name, const char *image_name, struct error *e) {
    const struct container_image *image = image_name ? image_get(image_name, e) : nullptr;
    if (image_name && !image) return -1;
    FILE *out = fopen(path, "wx");
    if (!out && errno == EEXIST) return error_set(e, "%s exists already; remove it or choose another name", path);
    if (!out) return error_set(e, "cannot write %s: %s", path, strerror(errno));
    const char *line = embedded_find("targets/runtime/schema/template.lua")->text;
    for (const char *end; (end = strchr(line, '\n')); line = end + 1)
        if (!image || !print_for_image(out, line, image, path)) template_print_line(out, line, end, name);
    if (file_close(out) == 0) return 0;
    error_set(e, "cannot write %s: %s", path, strerror(errno));
    unlink(path);
    return -1;
}
