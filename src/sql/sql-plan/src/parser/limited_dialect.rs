//! PostgreSQL's dialect, with a checkpoint wherever `sqlparser` consults it. It has no other way to be stopped.

use std::any::TypeId;

use photondb_sql_value::budget::checkpoint;
use sqlparser::ast::Expr;
use sqlparser::dialect::{BindPlaceholderStyle, Dialect, PostgreSqlDialect, Precedence};
use sqlparser::keywords::Keyword;
use sqlparser::parser::{Parser, ParserError};

#[derive(Debug)]
pub(super) struct LimitedDialect;

macro_rules! forward {
    ($($method:ident($($argument:ident: $ty:ty),*) -> $output:ty;)*) => {$(
        fn $method(&self, $($argument: $ty),*) -> $output {
            checkpoint();
            PostgreSqlDialect {}.$method($($argument),*)
        }
    )*};
}

// This must list every method that `PostgreSqlDialect` overrides, also after an upgrade of `sqlparser`.
impl Dialect for LimitedDialect {
    fn parse_prefix(&self, parser: &mut Parser<'_>) -> Option<Result<Expr, ParserError>> {
        super::operands::parse(parser)
    }

    /// These words begin a clause after `SELECT` without `FROM`.
    fn is_column_alias(&self, keyword: &Keyword, parser: &mut Parser<'_>) -> bool {
        !matches!(keyword, Keyword::FOR | Keyword::ON | Keyword::WINDOW)
            && PostgreSqlDialect {}.is_column_alias(keyword, parser)
    }

    fn supports_limit_comma(&self) -> bool {
        true
    }

    forward! {
        dialect() -> TypeId;
        allow_extract_custom() -> bool;
        allow_extract_single_quotes() -> bool;
        get_next_precedence(parser: &Parser<'_>) -> Option<Result<u8, ParserError>>;
        identifier_quote_style(identifier: &str) -> Option<char>;
        is_custom_operator_part(character: char) -> bool;
        is_custom_type_typed_string(first_keyword: Keyword, qualified: bool) -> bool;
        is_delimited_identifier_start(character: char) -> bool;
        is_identifier_part(character: char) -> bool;
        is_identifier_start(character: char) -> bool;
        is_interval_qualifier(keyword: Keyword) -> bool;
        is_reserved_for_identifier(keyword: Keyword) -> bool;
        is_table_alias(keyword: &Keyword, parser: &mut Parser<'_>) -> bool;
        ordered_bind_placeholder_style() -> Option<BindPlaceholderStyle>;
        prec_value(prec: Precedence) -> u8;
        supports_add_column_if_not_exists() -> bool;
        supports_aliased_function_args() -> bool;
        supports_alter_column_type_using() -> bool;
        supports_alter_user_as_alter_role() -> bool;
        supports_array_typedef_with_brackets() -> bool;
        supports_attach_partition_of() -> bool;
        supports_bitwise_shift_operators() -> bool;
        supports_column_generic_options() -> bool;
        supports_comma_separated_trim() -> bool;
        supports_comment_on() -> bool;
        supports_comment_optimizer_hint() -> bool;
        supports_comparison_in_between_low_bound() -> bool;
        supports_copy_from_stdin_data() -> bool;
        supports_create_group() -> bool;
        supports_create_index_with_clause() -> bool;
        supports_create_role_if_not_exists() -> bool;
        supports_create_table_like_parenthesized() -> bool;
        supports_cte_materialization() -> bool;
        supports_detach_partition_of() -> bool;
        supports_drop_group() -> bool;
        supports_empty_projections() -> bool;
        supports_exclude_constraint() -> bool;
        supports_explain_with_utility_options() -> bool;
        supports_factorial_operator() -> bool;
        supports_filter_during_aggregation() -> bool;
        supports_geometric_types() -> bool;
        supports_group_by_expr() -> bool;
        supports_insert_table_alias() -> bool;
        supports_interval_options() -> bool;
        supports_left_associative_joins_without_parens() -> bool;
        supports_listen_notify() -> bool;
        supports_load_extension() -> bool;
        supports_named_fn_args_with_assignment_operator() -> bool;
        supports_named_fn_args_with_colon_operator() -> bool;
        supports_named_fn_args_with_expr_name() -> bool;
        supports_nested_comments() -> bool;
        supports_non_decimal_integer_literals() -> bool;
        supports_notnull_operator() -> bool;
        supports_numeric_literal_underscores() -> bool;
        supports_order_by_using_operator() -> bool;
        supports_select_wildcard_with_alias() -> bool;
        supports_set_names() -> bool;
        supports_sql_option_without_value() -> bool;
        supports_string_escape_constant() -> bool;
        supports_string_literal_column_alias(explicit: bool) -> bool;
        supports_string_literal_table_alias(explicit: bool) -> bool;
        supports_table_inheritance_markers() -> bool;
        supports_tilde_like_match_operator() -> bool;
        supports_unicode_string_literal() -> bool;
        supports_xml_expressions() -> bool;
    }
}
