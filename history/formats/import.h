/* Imports and exports histories. The formats are:
 *
 * jsonl           JSON, one event per line as harrow writes it, or an array of events in any layout:
 *                 {"process":0,"type":"invoke","f":"write","key":"k1","value":1,"time":5}
 *                 Faults and samples have "process":"nemesis" and "type":"info". With f "start" or "stop" and a number
 *                 "fault" the line is a fault, with f "role", "node-down", "log", ... and a term it is a sample.
 * edn             Jepsen's and Elle's history.edn: one map {:process 0, :type :invoke, :f :write, :value 1} after
 *                 another, or one vector or list of them; also #jepsen.history.Op{...}.
 * jepsen-txt      Jepsen's history.txt: process, type, f, value and error, separated by blanks; also jepsen.log.
 * porcupine-etcd  the logs of Jepsen's etcd test: INFO  jepsen.util - 3 :invoke :write 4
 * porcupine-kv    the same maps as in edn, with a :key, and get, put and append of strings.
 * etcd-report     a folder that etcd's robustness tests wrote, with client-N/operations.json and watch.json.
 *
 * A file may be compressed with gzip, and may be in UTF-16 or UTF-32. "-" is standard input. The manual describes how
 * events become operations. An error names the line that was refused. Files are streamed, so memory use depends on the
 * size of the history. Only several files, the rules order=time and events=, and the option keeps_records hold the
 * whole text in memory. */
#pragma once

#include <stdio.h>

#include "history/formats/field_map.h"
#include "history/formats/record_text.h"
#include "history/history.h"

enum history_format {
    FORMAT_GUESS,
    FORMAT_JSONL,
    FORMAT_EDN,
    FORMAT_JEPSEN_TXT,
    FORMAT_PORCUPINE_ETCD,
    FORMAT_PORCUPINE_KV,
    FORMAT_ETCD_REPORT,
    FORMATS
};

struct import_result {
    enum history_format format; /* never FORMAT_GUESS */
    uint64_t lines;
    bool cut_short; /* the last event was truncated and dropped; its operation stays pending */
    /* In JSON lines: the invocations that follow another process's completion with the same time. Checks treat the two
     * as concurrent and may miss a violation, so the caller should warn if this is not 0. */
    uint64_t order_lost;
};

/* These replace the contents of h. FORMAT_GUESS detects the format from the first bytes. `name` is for messages, and
 * `result` may be NULL. After -1, h may only be cleared or freed. */
[[nodiscard]] int history_import(struct bytes text, const char *name, enum history_format format, struct history *h,
                                 struct import_result *result, struct error *e);
[[nodiscard]] int history_import_file(const char *path, enum history_format format, struct history *h,
                                      struct import_result *result, struct error *e);

/* What the values of a file are read for. */
enum import_purpose {
    /* Built-in models know only integers, strings, lists and nil, so the import converts the rest (syntax_internal.h).
     * It also rewrites conventions of other tools, such as [version value]. */
    IMPORT_FOR_MODELS,
    IMPORT_FOR_USER, /* for a user's own check: the values stay as they are */
    /* The same, except that the strings of porcupine-kv are split into the pieces that were appended. An import of the
     * export could not do that, since it has another format. */
    IMPORT_FOR_EXPORT,
};

struct import_options {
    enum history_format format;
    const struct field_map *fields; /* may be NULL */
    bool keeps_records;             /* the history gets the text of each record (origin.h); only of JSON and EDN */
    enum import_purpose purpose;
    record_visitor *visit; /* if set, it gets the records, and the history does not; false makes the import fail */
    void *context;
};

/* A history file that can be imported several times, also if it is a pipe. */
struct history_file;
struct history_file *history_file_at(const char *path);
struct history_file *history_file_of(struct bytes text, const char *name); /* copies the text */
void history_file_free(struct history_file *f);                            /* f may be NULL */
/* Adds another file to the same history. The events are then ordered by time, and lines count through all files. */
void history_file_add(struct history_file *f, const char *path);
/* Returns the name of the file that has this line of the last import, and changes *line to its number there. */
const char *history_file_locate(const struct history_file *f, uint64_t *line);
[[nodiscard]] int history_file_import(struct history_file *f, const struct import_options *o, struct history *h,
                                      struct import_result *result, struct error *e);
/* Sets texts[i] to the beginning of the record that starts in lines[i], or to NULL if the file cannot be read again.
 * The lines must ascend. The caller frees the texts. */
void history_file_quote(struct history_file *f, const uint32_t *lines, size_t count, char **texts);

bool history_is_etcd_report(const char *folder);

/* Writes JSON lines or EDN. Returns -1 for other formats and on write errors. Importing the output for a user
 * gives an equal history, though ids of strings and custom functions may differ. */
[[nodiscard]] int history_export(const struct history *h, enum history_format format, FILE *out, struct error *e);
/* The same, but the file begins with an event for each of these models (origin.h). They may be NULL. */
struct run_models;
[[nodiscard]] int history_export_with_models(const struct history *h, const struct run_models *models,
                                             enum history_format format, FILE *out, struct error *e);
/* Writes JSON lines in which each read of a growing list has only the new elements. */
[[nodiscard]] int history_export_short(const struct history *h, const struct run_models *models, FILE *out,
                                       struct error *e);

const char *history_format_name(enum history_format format);             /* "guess" for FORMAT_GUESS */
bool history_format_find(const char *name, enum history_format *format); /* false if there is no such format */
