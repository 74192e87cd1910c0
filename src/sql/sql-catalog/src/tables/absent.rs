//! The tables of the kinds of objects that PhotonDB does not have. Clients read them, and find no rows.

use super::Definition;

const fn empty(oid: u32, name: &'static str, columns: &'static str) -> Definition {
    Definition { oid, name, columns, rows: |_, _| Ok(()) }
}

pub(super) static TABLES: &[Definition] = &[
    empty(1261, "pg_auth_members", "roleid:oid member:oid grantor:oid admin_option:bool"),
    empty(2964, "pg_db_role_setting", "setdatabase:oid setrole:oid setconfig:_text"),
    empty(
        826,
        "pg_default_acl",
        "oid:oid defaclrole:oid defaclnamespace:oid defaclobjtype:char defaclacl:_text",
    ),
    empty(
        2602,
        "pg_amop",
        "oid:oid amopfamily:oid amoplefttype:oid amoprighttype:oid amopstrategy:int2 amopopr:oid amopmethod:oid",
    ),
    empty(
        2603,
        "pg_amproc",
        "oid:oid amprocfamily:oid amproclefttype:oid amprocrighttype:oid amprocnum:int2 amproc:regproc",
    ),
    empty(
        2607,
        "pg_conversion",
        "oid:oid conname connamespace:oid conowner:oid conforencoding:int4 contoencoding:int4",
    ),
    empty(3394, "pg_init_privs", "objoid:oid classoid:oid objsubid:int4 privtype:char initprivs:_text"),
    empty(2613, "pg_largeobject", "loid:oid pageno:int4 data:bytea"),
    empty(2995, "pg_largeobject_metadata", "oid:oid lomowner:oid lomacl:_text"),
    empty(2753, "pg_opfamily", "oid:oid opfmethod:oid opfname opfnamespace:oid opfowner:oid"),
    empty(3592, "pg_shseclabel", "objoid:oid classoid:oid provider:text label:text"),
    empty(
        6100,
        "pg_subscription",
        "oid:oid subdbid:oid subskiplsn:text subname subowner:oid subenabled:bool subbinary:bool substream:bool \
         subtwophasestate:char subdisableonerr:bool subconninfo:text subslotname subsynccommit:text subpublications:_text",
    ),
    empty(3576, "pg_transform", "oid:oid trftype:oid trflang:oid trffromsql:regproc trftosql:regproc"),
    empty(
        3600,
        "pg_ts_dict",
        "oid:oid dictname dictnamespace:oid dictowner:oid dicttemplate:oid dictinitoption:text",
    ),
    empty(
        3601,
        "pg_ts_parser",
        "oid:oid prsname prsnamespace:oid prsstart:regproc prstoken:regproc prsend:regproc prsheadline:regproc \
         prslextype:regproc",
    ),
    empty(3764, "pg_ts_template", "oid:oid tmplname tmplnamespace:oid tmplinit:regproc tmpllexize:regproc"),
    empty(
        12036,
        "pg_seclabels",
        "objoid:oid classoid:oid objsubid:int4 objtype:text objnamespace:oid objname:text provider:text label:text",
    ),
    empty(
        3466,
        "pg_event_trigger",
        "oid:oid evtname evtevent evtowner:oid evtfoid:oid evtenabled:char evttags:_text",
    ),
    empty(
        2328,
        "pg_foreign_data_wrapper",
        "oid:oid fdwname fdwowner:oid fdwhandler:oid fdwvalidator:oid fdwacl:_text \
            fdwoptions:_text",
    ),
    empty(
        1417,
        "pg_foreign_server",
        "oid:oid srvname srvowner:oid srvfdw:oid srvtype:text srvversion:text srvacl:_text \
            srvoptions:_text",
    ),
    empty(3118, "pg_foreign_table", "ftrelid:oid ftserver:oid ftoptions:_text"),
    empty(2611, "pg_inherits", "inhrelid:oid inhparent:oid inhseqno:int4 inhdetachpending:bool"),
    empty(
        3350,
        "pg_partitioned_table",
        "partrelid:oid partstrat:char partnatts:int2 partdefid:oid partattrs:int2vector \
            partclass:oidvector partcollation:oidvector partexprs:text",
    ),
    empty(
        3256,
        "pg_policy",
        "oid:oid polname polrelid:oid polcmd:char polpermissive:bool polroles:_oid polqual:text \
            polwithcheck:text",
    ),
    empty(
        6104,
        "pg_publication",
        "oid:oid pubname pubowner:oid puballtables:bool pubinsert:bool pubupdate:bool \
            pubdelete:bool pubtruncate:bool pubviaroot:bool",
    ),
    empty(6237, "pg_publication_namespace", "oid:oid pnpubid:oid pnnspid:oid"),
    empty(6106, "pg_publication_rel", "oid:oid prpubid:oid prrelid:oid prqual:text prattrs:int2vector"),
    empty(
        3541,
        "pg_range",
        "rngtypid:oid rngsubtype:oid rngmultitypid:oid rngcollation:oid rngsubopc:oid \
            rngcanonical:regproc rngsubdiff:regproc",
    ),
    empty(3596, "pg_seclabel", "objoid:oid classoid:oid objsubid:int4 provider:text label:text"),
    empty(2396, "pg_shdescription", "objoid:oid classoid:oid description:text"),
    empty(
        3381,
        "pg_statistic_ext",
        "oid:oid stxrelid:oid stxname stxnamespace:oid stxowner:oid stxstattarget:int4 \
            stxkeys:int2vector stxkind:_char stxexprs:text",
    ),
    empty(12031, "pg_group", "groname grosysid:oid grolist:_oid"),
    empty(
        12032,
        "pg_policies",
        "schemaname tablename policyname permissive:text roles:_name cmd:text qual:text \
            with_check:text",
    ),
    empty(12033, "pg_prepared_xacts", "transaction:oid gid:text prepared:timestamptz owner database"),
    empty(12034, "pg_rules", "schemaname tablename rulename definition:text"),
    empty(
        12035,
        "pg_stats",
        "schemaname tablename attname inherited:bool null_frac:float4 avg_width:int4 \
            n_distinct:float4 most_common_vals:_text most_common_freqs:_float4 \
            histogram_bounds:_text correlation:float4",
    ),
    empty(
        13040,
        "domains",
        "domain_catalog domain_schema domain_name data_type:varchar character_maximum_length:int4 \
            numeric_precision:int4 numeric_scale:int4 domain_default:varchar udt_catalog udt_schema \
            udt_name",
    ),
];
