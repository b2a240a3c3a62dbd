/* Declares what the verbs (subcommands) of `harrow kv` share. */
#pragma once

#include <stdio.h>

#include "harness/cli/kv/kv_command.h"

/* Blocks SIGINT, SIGTERM and SIGCHLD, so that kv_pause and kv_call can receive them. Long-running verbs call this. */
void kv_block_signals(void);
/* Sleeps until this time or until a signal arrives. Returns true if k->interrupt is set. */
bool kv_pause(struct kv_cluster *k, uint64_t until_ns);

/* Sends a command within k->timeout_ns. A write gets its own session, so that a retry does not apply it twice. Returns
 * 0 if the result is KV_OK, KV_CAS_MISMATCH, or KV_TOO_LARGE for a range; *result is valid until the next request.
 * Otherwise prints the error and returns the exit status. */
int kv_perform(const struct kv_options *c, struct kv_cluster *k, struct kv_command *command, struct kv_result *result);
int kv_fail_read(const struct kv_options *c, const char *why); /* reports a failed read; returns EXIT_UNKNOWN */
void kv_print_bytes(struct bytes text);                        /* prints the bytes and a newline */
void kv_print_value(const struct kv_value *v);
void kv_json_set_bytes(json_t *root, const char *name, struct bytes text); /* sets NAME_hex if the text is not UTF-8 */
void kv_json_set_value(json_t *root, const struct kv_value *v);
int kv_usage(const char *format, ...) PRINTF_LIKE(1, 2);      /* prints the error, and returns EXIT_USAGE */
void kv_print_json(const struct kv_options *c, json_t *root); /* prints only with --json; always frees root */
void kv_print_jsonl(json_t *root);                            /* prints one line of JSON, and frees root */

/* Parses an operation such as "put KEY VALUE", and appends it to the command. */
[[nodiscard]] int kv_parse_op(struct kv_command *to, struct bytes verb, const struct bytes *words, size_t count,
                              struct error *e);
struct kv_op *kv_add_op(struct kv_command *to, struct kv_op op, struct error *e); /* NULL if the command is full */
int kv_parse_integer(struct bytes text, int64_t *out);
int kv_parse_positive(const char *text, uint64_t max, uint64_t *out);
int kv_parse_node(const char *text, uint8_t *place); /* "4" or "n4"; prints any error, and returns an exit status */
#define KV_MEMBER_USAGE " list | add HOST:PORT [--learner] | promote NODE | remove NODE"

typedef int kv_verb(const struct kv_options *c, struct kv_cluster *k);
kv_verb kv_bench, kv_lease, kv_lock, kv_member, kv_range, kv_show_status, kv_transfer, kv_txn, kv_watch;
