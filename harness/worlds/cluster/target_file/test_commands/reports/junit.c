/* Reads JUnit XML. The reason of a failure is its attribute `message`, except with the runners named below. */
#include "harness/worlds/cluster/target_file/test_commands/reports/internal.h"

#include <libxml/parser.h>
#include <limits.h>
#include <stdlib.h>

static bool is_element(const xmlNode *node, const char *name) {
    return node->type == XML_ELEMENT_NODE && strcmp((const char *)node->name, name) == 0;
}

/* Surefire has an element for each further attempt, and for each failed attempt of a test that passed in the end. */
static bool is_failure(const xmlNode *node) {
    static const char *const names[] = {"failure", "error", "rerunFailure", "rerunError", "flakyFailure", "flakyError"};
    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        if (is_element(node, names[i])) return true;
    return false;
}

/* Takes a text from libxml2, which may be NULL. The caller frees the result. */
static char *take_text(xmlChar *given) {
    char *text = xstrdup(given ? (const char *)given : "");
    xmlFree(given);
    return text;
}

static char *attribute(xmlNode *node, const char *name) {
    return take_text(xmlGetProp(node, (const xmlChar *)name));
}

/* pytest marks the lines of an exception with "E". The last such block has the one that ended the test. */
static void append_pytest_exception(const char *trace, struct buffer *out) {
    bool is_in_block = false;
    struct line last = line_from("");
    EACH_LINE(l, trace) {
        bool is_marked = !l.indent && line_begins(l, "E ");
        if (is_marked && !is_in_block) out->size = 0;
        if (is_marked) buffer_printf(out, "%.*s\n", l.size - 1, l.text + 1);
        is_in_block = is_marked;
        if (l.size) last = l;
    }
    if (!out->size) buffer_printf(out, "%.*s", last.size, last.text); /* a trace in Python's own form */
}

/* gotestsum gives every failure the message "Failed". So does pytest.fail(), but its content is source code. */
static bool is_go_log(const char *content) {
    return !*content || strstr(content, "=== RUN") || strstr(content, ".go:") || strstr(content, "FAIL\t");
}

/* Maven and Gradle give the exception as `type`. Jest and Bats give no message, and begin the content with it. */
static void read_failure(struct failed_tests *all, const char *test, xmlNode *failure) {
    char *message = attribute(failure, "message"), *type = attribute(failure, "type");
    char *content = take_text(xmlNodeGetContent(failure));
    struct buffer text = {};
    if (strcmp(message, "Failed") == 0 && is_go_log(content)) {
        go_read_log(all, test, content, strstr(content, "--- FAIL: "));
    } else if (strcmp(message, "test failed") == 0) { /* all that Node.js says of a file that has crashed */
        failed_tests_add(all, test, "");
    } else if (strcmp(message, "collection failure") == 0 || strcmp(message, "internal error") == 0) {
        append_pytest_exception(content, &text);
        failed_tests_add(all, test, buffer_text(&text));
    } else {
        char *first_frame = strstr(content, "  at ");
        if (first_frame || (first_frame = strstr(content, "\tat "))) *first_frame = 0;
        const char *reason = *message ? message : content;
        if (strchr(type, '.') && !strstr(reason, type)) buffer_printf(&text, "%s: ", type);
        buffer_printf(&text, "%s", reason);
        failed_tests_add(all, test, buffer_text(&text));
    }
    buffer_free(&text);
    free(content);
    free(type);
    free(message);
}

/* `type` may be NULL for any. */
static bool is_skipped(xmlNode *test_case, const char *type) {
    bool found = false;
    for (xmlNode *child = test_case->children; child; child = child->next) {
        if (!is_element(child, "skipped")) continue;
        char *given = attribute(child, "type");
        found |= !type || strcmp(given, type) == 0;
        free(given);
    }
    return found;
}

static void read_case(struct failed_tests *all, xmlNode *test_case) {
    if (is_skipped(test_case, "todo")) return; /* Node.js writes the failure even of a test that is expected to fail */
    char *class = attribute(test_case, "classname"), *name = attribute(test_case, "name");
    bool adds_class = *class && strcmp(class, name) != 0;
    char *test = xformat("%s%s%s", adds_class ? class : "", adds_class ? "." : "", name);
    for (xmlNode *child = test_case->children; child; child = child->next)
        if (is_failure(child)) read_failure(all, test, child);
    if (all->skipped && is_skipped(test_case, nullptr) && !is_skipped(test_case, "pytest.xfail"))
        skipped_tests_add(all->skipped, test, strlen(test));
    else if (all->skipped)
        all->skipped->passed++;
    free(test);
    free(name);
    free(class);
}

/* Suites may nest. libxml2 refuses a depth of more than 256. */
static void read_elements(struct failed_tests *all, xmlNode *first) {
    for (xmlNode *node = first; node; node = node->next) {
        if (is_element(node, "testcase"))
            read_case(all, node);
        else if (node->type == XML_ELEMENT_NODE)
            read_elements(all, node->children);
        else if (node->type == XML_COMMENT_NODE && node->content)
            read_early_ends(all, (const char *)node->content);
    }
}

/* Later errors only follow from the first one, such as the open elements after a byte that is not UTF-8. */
static void keep_first_error(void *parser, const xmlError *found) {
    struct error *e = ((xmlParserCtxt *)parser)->_private;
    if (!*e->text && found->message && found->level == XML_ERR_FATAL)
        error_set(e, "it is cut off or is not XML (line %d: %.*s)", found->line, (int)strcspn(found->message, "\n"),
                  found->message);
}

int failed_tests_read_junit(struct failed_tests *all, struct bytes xml, struct error *e) {
    assert(xml.size <= INT_MAX / 2);
    if (!xml.size) return error_set(e, "it is empty");

    int options = XML_PARSE_NONET | XML_PARSE_NOERROR | XML_PARSE_NOWARNING;
    if (has_utf_16_mark(xml)) options |= XML_PARSE_IGNORE_ENC; /* report_text converts it */
    char *text = report_text(xml);
    xmlParserCtxt *parser = xmlNewParserCtxt();
    if (!parser) out_of_memory(sizeof *parser);
    *e->text = 0;
    parser->_private = e;
    parser->sax->serror = (xmlStructuredErrorFunc)keep_first_error; /* its error is const only in newer versions */
    xmlDoc *document = xmlCtxtReadMemory(parser, text, (int)strlen(text), nullptr, nullptr, options);
    xmlFreeParserCtxt(parser);
    free(text);
    if (!document) return *e->text ? -1 : error_set(e, "it is not XML");

    size_t first = all->count;
    read_elements(all, xmlDocGetRootElement(document));
    go_remove_silent_parents(all, first);
    xmlFreeDoc(document);
    return 0;
}
