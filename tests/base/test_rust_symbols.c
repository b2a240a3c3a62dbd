/* The names of Rust's symbols. tests/harness/coverage/languages.sh reads those of a real program. */
/* Tier: check */
#include "base/rust_symbols.h"

#include <setjmp.h>
#include <stdlib.h>

#include "base/base.h"

#include <cmocka.h>

static const char *const rows[][2] = {
    {"_RNvCs1RPWjxMjzk6_3cas4main", "cas::main"},
    {"_RNvMCs1RPWjxMjzk6_3casNtB2_8Register5clear", "cas::Register::clear"},
    {"_RNCNvCs1_2kv4main0B3_.llvm.17", "kv::main::{{closure}}"},
    {"_RNvXs_Cs1_2kvINtB4_5StoreTmRL_eEKj10_ENtNtCs2_4core3ops4Drop4drop", "<kv::Store as core::ops::Drop>::drop"},
    {"_RNvXCs1_2kvAhj4_NtB2_3Key4hash", "<_ as kv::Key>::hash"},
    {"_RNCINvCs1_2kv3runFUKCmEuDNtB4_4Sinkp4ItemhEL_E0B4_", "kv::run::{{closure}}"},
    {"_RNvCs1_2kv3_2pc", "kv::2pc"},
};

static void symbols_get_the_names_of_the_older_scheme(void **state) {
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        char *name = rust_symbol_name(rows[i][0]);
        assert_non_null(name);
        assert_string_equal(name, rows[i][1]);
        free(name);
    }
}

static void other_and_damaged_symbols_get_no_name(void **state) {
    static const char *const symbols[] = {
        "", "_R", "main", "_Run", "_ZN2kv4mainE", "_RNvB_1a", "_RNvBz_1a", "_RNvCs1_2kv99999999999999999999999a"};
    for (size_t i = 0; i < sizeof symbols / sizeof *symbols; i++) assert_null(rust_symbol_name(symbols[i]));
    for (int size = 0; rows[3][0][size]; size++) {
        char *cut = xformat("%.*s", size, rows[3][0]);
        assert_null(rust_symbol_name(cut));
        free(cut);
    }
}

static void a_function_belongs_to_the_crate_that_defines_it(void **state) {
    static const char *const symbols[] = {
        "_RNvCs1_2kv4main",
        "_RNvC2kv4main",                                    /* a crate without a disambiguator */
        "_RNvMsCs_Cs1_2kvNtB5_5Store3get",                  /* the disambiguator of the impl looks like a crate */
        "_RNvXCs1_2kvNtNtCs2_5alloc3vec3VecNtB2_3Key4hash", /* a trait for a type of another crate */
        "_RINvCs1_2kv3run?",
    };
    for (size_t i = 0; i < sizeof symbols / sizeof *symbols; i++) {
        char *crate = rust_symbol_crate(symbols[i]);
        assert_non_null(crate);
        assert_string_equal(crate, "kv");
        free(crate);
    }
    assert_null(rust_symbol_crate("_ZN2kv4mainE"));
    assert_null(rust_symbol_crate("_RNvCs1_9kv"));
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(symbols_get_the_names_of_the_older_scheme),
        cmocka_unit_test(other_and_damaged_symbols_get_no_name),
        cmocka_unit_test(a_function_belongs_to_the_crate_that_defines_it),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
