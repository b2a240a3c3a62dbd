/* Restores the names of a stored run's nodes, from the key "services" of its options. */
#include "base/cluster/node_names.h"
#include "base/json.h"
#include "history/rundb/rundb.h"

/* Names become parts of paths and of scripts for gnuplot, and a stored run may come from anywhere. */
static bool is_plain_name(const char *name) {
    static const char plain[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_.";
    return name && *name && *name != '.' && !name[strspn(name, plain)] && strlen(name) < SERVICE_NAME_BYTES;
}

static bool add_service(struct services *all, const json_t *stored) {
    const char *name = json_string_at(stored, "name");
    size_t first = services_size(all), count = json_array_size(json_object_get(stored, "nodes"));
    if (!is_plain_name(name) || count == 0 || first + count > MEMBERS_MAX) return false;
    struct service *s = &all->list[all->count++];
    strcpy(s->name, name);
    const char *first_node = json_string_value(json_array_get(json_object_get(stored, "nodes"), 0));
    size_t size = strlen(name);
    s->from_zero = first_node && strncmp(first_node, name, size) == 0 && strcmp(first_node + size, "-0") == 0;
    s->nodes = ((1u << count) - 1) << first;
    return true;
}

void run_info_name_nodes(const struct run_info *r) {
    json_t *options = json_loads(r->options_json ? r->options_json : "", 0, nullptr);
    const json_t *list = json_object_get(options, "services");
    struct services all = {};
    while (add_service(&all, json_array_get(list, all.count))) continue;
    if (all.count < json_array_size(list)) all.count = 0;
    node_names_use(&all);
    json_decref(options);
}
