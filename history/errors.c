/* Gives errors their kind, by the words that the manual documents for target files and histories. */
#include "history/lists.h"

#include <ctype.h>

static bool compares(const struct history *h, uint16_t f, struct value argument) {
    for (uint32_t i = 0; f == OP_TXN && i < list_size(argument); i++) {
        const char *name = step_name(h, h->pool[argument.first + i]);
        if (strcmp(name, "cas") == 0 || strcmp(name, "compare") == 0) return true;
    }
    return operation_compares(f);
}

/* The second form is that of the bundled store. Other reasons with the word, such as "cluster ID mismatch", are
 * refusals. */
static bool means_mismatch(const struct history *h, uint16_t f, struct value argument, const char *reason) {
    bool says_so = strcmp(reason, "mismatch") == 0 || strcmp(reason, "cas mismatch") == 0;
    return says_so && (f >= OP_CUSTOM || compares(h, f, argument));
}

static bool names_wrong_step(const char *reason) {
    static const char prefix[] = "wrong step ";
    return strncmp(reason, prefix, strlen(prefix)) == 0 && strspn(reason + strlen(prefix), "0123456789");
}

/* The whole reason must say so, apart from its case and punctuation: "empty reply from server" is another error. */
static bool means_empty(const char *reason) {
    static const char *const phrases[] = {"empty",      "exhausted",    "caughtup",       "emptyqueue",
                                          "queueempty", "queueisempty", "thequeueisempty"};
    char letters[16];
    size_t size = 0;
    for (; *reason && size < sizeof letters; reason++)
        if (isalnum((unsigned char)*reason)) letters[size++] = (char)tolower((unsigned char)*reason);
    return history_name_index(bytes_of(letters, size), phrases, sizeof phrases / sizeof *phrases) >= 0;
}

enum error_kind history_error_kind(const struct history *h, uint16_t f, struct value argument, enum op_status status,
                                   const char *reason) {
    if (f >= OP_CUSTOM && strstr(reason, "nonmonotonic-watch")) return ERROR_OLD_EVENT; /* Jepsen's name */
    if (status != OP_FAIL) return ERROR_OTHER;
    if (names_wrong_step(reason)) return ERROR_WRONG_STEP;
    if (means_mismatch(h, f, argument, reason)) return ERROR_MISMATCH;
    if (strstr(reason, "no such step")) return ERROR_NO_SUCH_STEP;
    return f >= OP_CUSTOM && means_empty(reason) ? ERROR_EMPTY : ERROR_OTHER;
}

bool history_answered(const struct history *h, uint32_t op) {
    if (h->status[op] != OP_FAIL) return h->status[op] == OP_OK;
    return h->result[op].kind != VALUE_NIL || h->error_kind[op] == ERROR_MISMATCH;
}
