# Real masters and real commands side by side, on fake hosts, registers and time.
add_library(cluster_world STATIC checkout.cc cluster.cc fibers.cc master_link.cc old_world.cc receivers.cc sim_master.cc)
target_link_libraries(cluster_world PUBLIC layer_cli ops_world)
clusterctl_tune(cluster_world 1 UPPER)
clusterctl_unity(cluster_world)

add_executable(cluster_sim advice.cc command_line.cc contact_checks.cc data_checks.cc events.cc installed_bundle.cc
                           main.cc mutants.cc oracle.cc regressions.cc requests.cc schedule.cc sending_checks.cc
                           team_checks.cc twin_runs.cc change_list.cc decision_checks.cc remedy_table.cc
                           first_remedy.cc migration_checks.cc health_rules.cc hung_rules.cc)
target_link_libraries(cluster_sim PRIVATE cluster_world)
clusterctl_tune(cluster_sim 1 UPPER)
clusterctl_unity(cluster_sim)
add_test(NAME cluster_schedules COMMAND cluster_sim run --seed 1 --schedules $<IF:$<CONFIG:Release>,60,3>)
add_test(NAME cluster_more_schedules COMMAND cluster_sim run --seed 61 --schedules $<IF:$<CONFIG:Release>,240,1>)
set_tests_properties(cluster_more_schedules PROPERTIES LABELS unit TIMEOUT 3600)
add_test(NAME cluster_images COMMAND cluster_sim images run --seed 301 --schedules 40)
add_test(NAME cluster_backups COMMAND cluster_sim backups run --seed 401 --schedules 30)
add_test(NAME cluster_replica_set COMMAND cluster_sim replica-set run --seed 501 --schedules 30)
add_test(NAME cluster_health COMMAND cluster_sim health run --seed 601 --schedules $<IF:$<CONFIG:Release>,30,2>)
add_test(NAME cluster_incidents COMMAND cluster_sim incidents run --seed 701 --schedules $<IF:$<CONFIG:Release>,30,2>)
add_test(NAME cluster_paging COMMAND cluster_sim paging run --seed 801 --schedules $<IF:$<CONFIG:Release>,30,2>)
add_test(NAME cluster_batches COMMAND cluster_sim batches run --seed 1001 --schedules $<IF:$<CONFIG:Release>,20,2>)
add_test(NAME cluster_hung COMMAND cluster_sim hung run --seed 901 --schedules $<IF:$<CONFIG:Release>,12,2>)
add_test(NAME cluster_hung_rules COMMAND cluster_sim hung rules)
add_test(NAME cluster_health_rules COMMAND cluster_sim health-rules)
string(REPEAT "$ restart db$<SEMICOLON> wait 9000$<SEMICOLON> " 20 LONG_HISTORY)
string(JOIN "$<SEMICOLON> wait 30000$<SEMICOLON> " UNDONE_MIGRATION
       "$ deploy db 2" "$ rollback db" "$ data restore db/0" "$ deploy db 2")
add_test(NAME cluster_undone_migration COMMAND cluster_sim backups play "${LONG_HISTORY}${UNDONE_MIGRATION}")
add_test(NAME cluster_regressions COMMAND cluster_sim regressions)
add_test(NAME cluster_remedies COMMAND cluster_sim backups remedies)
add_test(NAME cluster_mutants COMMAND cluster_sim mutants)
set_tests_properties(cluster_schedules cluster_images cluster_backups cluster_regressions cluster_mutants cluster_remedies
                     cluster_replica_set cluster_undone_migration cluster_health cluster_health_rules cluster_incidents
                     cluster_paging cluster_hung cluster_hung_rules PROPERTIES LABELS unit TIMEOUT 900)
